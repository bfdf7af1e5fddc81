/**
 * A view omits older idempotency keys, the digests of events, and the end of a long inbox. Most
 * batches need none of those: they assume that their keys are new, and the shard checks that at
 * the commit. Any other batch first looks its keys up.
 */
import { createsRecipient, isTruncated } from '../../../../actors/durable/messages.js';
import { type Found, lacksState, marked, type View } from '../../../../actors/durable/protocol.js';
import { headerOf } from '../record/header.js';
import { storedKeyOf } from '../xstate/pending-calls.js';
import type { Request } from './calls.js';

/** The shard's answer for these keys. It holds only for this version of the instance. */
export interface Lookup {
  readonly version: number;
  readonly keys: readonly string[];
  /** Undefined if the instance is missing, or the shard is at cluster version 6. */
  readonly found: Found | undefined;
}

/** A view whose `idempotencyKeys` include the keys in `found`. */
export interface DetailedView extends View {
  readonly found?: Found;
  /** Messages that waited for the creation may follow the inbox, so the calls must wait too. */
  readonly hasOlderMessages?: true;
  /**
   * The last burst of which this host has committed an event; see `Signal.burst`. A later batch
   * continues that burst. The view of another host's commit lacks this field, so a stopped job's
   * events never follow such a commit.
   */
  readonly burst?: symbol | undefined;
}

/** The idempotency keys of the calls that a batch may take, including the stored calls. */
export function keysOf(requests: readonly Request[], { record }: View): readonly string[] {
  const keys = headerOf(record).pending.flatMap((step) => storedKeyOf(step) ?? []);
  for (const request of requests) {
    const key = 'idempotencyKey' in request ? request.idempotencyKey : undefined;
    if (key !== undefined) keys.push(key);
  }
  return keys;
}

/** Returns undefined unless the lookup has answered for this view and all these keys. */
export function detailedView(
  view: View,
  keys: readonly string[],
  lookup: Lookup | undefined,
): DetailedView | undefined {
  if (lookup?.version !== view.version) return undefined;
  const { keys: answered, found } = lookup;
  if (!keys.every((key) => answered.includes(key))) return undefined;
  if (found === undefined) return view;
  const usedKeys = found.usedKeys.map(({ key }) => key);
  return { ...view, idempotencyKeys: [...usedKeys, ...view.idempotencyKeys], found };
}

/** Whether a key is repeated, or the message that creates the instance may follow the view. */
export function needsLookup(view: View, keys: readonly string[]): boolean {
  const { record, inbox, idempotencyKeys: used } = view;
  if (isTruncated(inbox) && lacksState(record) && !inbox.some(createsRecipient)) return true;
  if (keys.length === 0) return false;
  const forms = new Set(keys.flatMap((key) => [key, marked(key)]));
  return used.some((key) => forms.has(key));
}
