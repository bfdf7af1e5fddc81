/** Predicts which instances a deploy would block with the messages that still wait in timers. */
import type { AnyEventObject } from 'xstate';
import { machineOf, READ, shardOf, type View } from '../../../../actors/durable/protocol.js';
import type { ConclaveError } from '../../../runtime/support/errors.js';
import { leavesOf } from '../../../runtime/xstate/snapshots.js';
import type { DraftOptions } from '../instance/draft.js';
import { messageWouldBlock } from '../instance-errors.js';
import type { ShardReader } from '../ports.js';
import { ADDRESS } from '../record/address.js';
import { headerOf, stateOf } from '../record/header.js';
import { storedAddressOf } from '../record/values.js';
import { ActorTree } from '../xstate/actor-tree.js';
import type { Actor } from '../xstate/adapter.js';
import { futureStatesOf } from '../xstate/future-states.js';
import { remoteHandlersOf } from '../xstate/handlers.js';
import { reasonToKeep } from '../xstate/kept-events.js';
import { type DelayedMessage, delayedMessagesOf, loadTree } from '../xstate/record.js';

/** `deploys` has the new code of each checked machine. The sender's machine may be any other. */
export async function* blockedRecipientsOf(
  reader: ShardReader,
  deploys: ReadonlyMap<string, Omit<DraftOptions, 'key'>>,
  sender: View,
): AsyncGenerator<readonly [key: string, error: ConclaveError]> {
  for (const [key, messages] of unlessUnreadable(() => delayedMessagesOf(sender)) ?? []) {
    const deploy = deploys.get(machineOf(key));
    if (deploy === undefined) continue;
    const options = { ...deploy, key };
    const changed = messages.filter((it) => mayHaveChanged(options, it));
    if (changed.length === 0) continue;
    const view = await reader.ask(shardOf(key, reader.shards), READ, { host: '', key });
    const error = unlessUnreadable(() => firstBlockerOf(options, view, sender.key, changed));
    if (error !== undefined) yield [key, error];
  }
}

/** Most messages have the handlers of the new code, and need no read of their recipient. */
function mayHaveChanged(
  { key, definition, standing }: DraftOptions,
  { event, target, handlers }: DelayedMessage,
): boolean {
  if (handlers === undefined) return Boolean(standing?.()?.writers.length);
  const to = { key, actor: 0, ...storedAddressOf(target) };
  return handlers !== remoteHandlersOf(definition, to, String(Object(event).type));
}

/** Offers each message to the recipient in its present state, and in those that may follow. */
function firstBlockerOf(
  options: DraftOptions,
  view: View,
  sender: string,
  messages: readonly DelayedMessage[],
): ConclaveError | undefined {
  const { key, definition, standing } = options;
  const state = headerOf(view.record).beforeFailure ?? stateOf(view.record);
  const tree = state ? loadTree(options, state, view.committedMicros) : new ActorTree(options, '');
  tree.completeUpgrade?.();
  for (const message of messages) {
    const [event, to] = tree.reviver()([message.event, message.target]) as [AnyEventObject, Actor];
    const address = to[ADDRESS];
    if (tree.actors.size === 0 && address.create) tree.start(address.create.input);
    const stored = { ...message, event, target: tree.resolve(address) };
    const futures = stored.target ? futureStatesOf(stored.target, tree.timers) : [];
    for (const future of [undefined, ...futures]) {
      const change = reasonToKeep(definition, standing?.()?.writers ?? [], stored, future);
      const where = future && leavesOf(future.value).join(', ');
      if (change !== undefined) return messageWouldBlock(key, sender, event.type, change, where);
    }
  }
  return undefined;
}

/** The check reports an instance that it cannot load when it reaches that instance. */
function unlessUnreadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
