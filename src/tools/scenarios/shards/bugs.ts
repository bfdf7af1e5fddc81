/**
 * Injected bugs for the sharded store. Each replaces one component with a faulty variant, to show
 * that the checkers catch it.
 */

import type { ClientHost } from '../../../../actors/client/host.js';
import { Mover, type MoverOptions } from '../../../../actors/mover/mover.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { ApplyContext, ReadContext } from '../../../../actors/rsm/state-machine.js';
import {
  answerIn,
  encodeCommand,
  encodeRefused,
  encodeResults,
} from '../../../../actors/rsm/wire.js';
import {
  decodeGroupCommand,
  decodeGroupQuery,
  encodeStepResult,
  textOfElsewhere,
} from '../../../../actors/shards/group-commands.js';
import type { GroupMachine } from '../../../../actors/shards/group-machine.js';
import type { ShardSlot } from '../../../../actors/shards/shard-slot.js';
import type { Shard, ShardConfiguration } from '../../../../machines/shards/configuration.js';
import { rebalance } from '../../../../machines/shards/rebalance.js';
import type { ShardEffect, ShardEvent } from '../../../../machines/shards/shard.js';
import { interceptCalls } from '../sim-client.js';
import { type ShardParts, WatchedController, WatchedGroup } from './replica.js';

type GroupArguments = ConstructorParameters<typeof WatchedGroup>;

interface InjectedBug {
  readonly what: string;
  /** One of these invariants must catch the bug within 200 seeds. */
  readonly caughtBy: readonly string[];
  readonly parts: Partial<ShardParts>;
}

/** Takes the difference between two groups' times for the duration of a move. */
class MoveCountingGroup extends WatchedGroup {
  override apply(bytes: Uint8Array, { isNeverEarly: _, ...context }: ApplyContext): Uint8Array {
    return super.apply(bytes, context);
  }
}

/** Keeps the rule of cluster version 2, which gives all shards of a group one offset. */
class AligningGroup extends WatchedGroup {
  override get needsSeparateClocks(): boolean {
    return false;
  }
}

/** Serves any shard whose data it holds, even after the handover. */
class UnfencedGroup extends WatchedGroup {
  protected mayServe(_slot: ShardSlot): boolean {
    return true;
  }

  protected override execute(...args: Parameters<WatchedGroup['execute']>): Uint8Array {
    const [command] = args;
    const slot = command.type === 'operate' ? this.slots[command.shard] : undefined;
    if (slot === undefined || !this.mayServe(slot)) return super.execute(...args);
    Object.defineProperty(slot, 'serving', { value: slot.content, configurable: true });
    const result = super.execute(...args);
    Reflect.deleteProperty(slot, 'serving');
    return result;
  }
}

/** Serves a frozen shard. Unlike `UnfencedGroup`, it refuses a shard that it is still receiving. */
class UnfrozenGroup extends UnfencedGroup {
  protected override mayServe({ state }: ShardSlot): boolean {
    return state.value === 'frozen';
  }
}

/** Hands over the state from the start of the copy, which loses later writes. */
class StaleCopyGroup extends WatchedGroup {
  constructor(...args: GroupArguments) {
    super(...args);
    for (const slot of this.slots) slot.note = () => {};
  }
}

/** Leaves the sessions out of the chunks. */
class UnsavedSessions extends Sessions {
  override write(...[writer]: Parameters<Sessions['write']>): void {
    new Sessions(1).write(writer);
  }
}

class ForgetfulGroup extends WatchedGroup {
  protected override perform(...args: Parameters<WatchedGroup['perform']>): void {
    super.perform(...args);
    const slot = this.slots[args[0]];
    if (args[1].type !== 'create' || slot?.content === undefined) return;
    const sessions = new UnsavedSessions(Number.MAX_SAFE_INTEGER);
    slot.content = new Replicated(slot.content.machine, sessions);
  }
}

/** Restores the sessions without their replies, so a retry looks like a new command. */
class ReplylessSessions extends Sessions {
  #isReading = false;

  override read(...args: Parameters<Sessions['read']>): void {
    this.#isReading = true;
    super.read(...args);
    this.#isReading = false;
  }

  override keep(...args: Parameters<Sessions['keep']>): void {
    if (!this.#isReading) super.keep(...args);
  }
}

class ReplylessGroup extends WatchedGroup {
  readonly #ttlMicros: number;

  constructor(...args: GroupArguments) {
    super(...args);
    this.#ttlMicros = args[0].sessionTtlMicros;
  }

  protected override newSessions(): Sessions {
    return new ReplylessSessions(this.#ttlMicros);
  }
}

/** Believes that its moves have finished whenever a configuration arrives. */
class ImpatientGroup extends WatchedGroup {
  #isConfiguring = false;

  override get isSettled(): boolean {
    return this.#isConfiguring || super.isSettled;
  }

  protected override execute(...args: Parameters<WatchedGroup['execute']>): Uint8Array {
    this.#isConfiguring = args[0].type === 'configure';
    const result = super.execute(...args);
    this.#isConfiguring = false;
    return result;
  }
}

/** Follows the next configuration without waiting for the outgoing shards to leave. */
class ImpatientMover extends Mover {
  constructor(machine: GroupMachine, options: MoverOptions) {
    const get = (_: unknown, name: string | symbol): unknown => {
      if (name === 'isSettled') {
        return !machine.slots.some(({ state }) => /^(pull|install|claim)ing$/.test(state.value));
      }
      const member: unknown = Reflect.get(machine, name);
      return typeof member === 'function' ? member.bind(machine) : member;
    };
    super(new Proxy<GroupMachine>(machine, { get }), options);
  }
}

class AnyConfigurationGroup extends WatchedGroup {
  protected override step(shard: Shard, event: ShardEvent): readonly ShardEffect[] {
    if (!('number' in event) || event.type === 'gained' || event.type === 'lost') {
      return super.step(shard, event);
    }
    const number = this.slots[shard]?.state.context.number ?? 0;
    return super.step(shard, { ...event, number });
  }
}

class LingeringGroup extends WatchedGroup {
  override get isOutside(): boolean {
    return super.isOutside && this.slots.every(({ state }) => state.value === 'absent');
  }
}

class WaitingGroup extends WatchedGroup {
  override read(bytes: Uint8Array, context: ReadContext): Uint8Array | undefined {
    const isWaiting = this.slots.some(({ state }) => /^(pulling|installing)$/.test(state.value));
    if (isWaiting && decodeGroupQuery(bytes).type === 'pull') return encodeStepResult('notYet');
    return super.read(bytes, context);
  }
}

/** Freezes the shard at once, so clients wait until the new owner has a copy. */
class FreezingGroup extends WatchedGroup {
  protected override step(shard: Shard, event: ShardEvent): readonly ShardEffect[] {
    const effects = super.step(shard, event);
    if (event.type !== 'lost') return effects;
    return [...effects, ...super.step(shard, { type: 'freezeAsked', number: event.number })];
  }
}

/** Treats the move as finished once it serves the shard, and never notifies the source. */
class ForgettingGroup extends WatchedGroup {
  protected override step(shard: Shard, event: ShardEvent): readonly ShardEffect[] {
    const effects = super.step(shard, event);
    if (event.type !== 'chunkCame' || event.kind !== 'entriesEnd') return effects;
    return [...effects, ...super.step(shard, { type: 'sourceDeleted', number: event.number })];
  }
}

/** Reports a configuration as complete as soon as it starts to apply it. */
class EarlySettledGroup extends WatchedGroup {
  override get settled(): number {
    return this.configuration.number;
  }
}

/** Lets the source delete the shard when the install is proposed, before it is committed. */
class EarlyDeleteMover extends Mover {
  readonly #machine: GroupMachine;

  constructor(machine: GroupMachine, options: MoverOptions) {
    super(machine, options);
    this.#machine = machine;
  }

  override drive(...args: Parameters<Mover['drive']>): readonly Uint8Array[] {
    const entries = [...super.drive(...args)];
    for (const entry of entries) {
      const command = decodeGroupCommand(entry.subarray(encodeCommand([]).length));
      if (command.type !== 'chunk' || command.chunk.kind !== 'entriesEnd') continue;
      // For one turn, the mover sees the shard as committed.
      const slot = this.#machine.slots[command.shard] as ShardSlot;
      const { state } = slot;
      slot.state = { ...state, value: 'claiming' };
      entries.push(...super.drive(...args));
      slot.state = state;
    }
    return entries;
  }
}

/** Iterates over the groups in memory order, which is reversed after a restore. */
class UnsortedController extends WatchedController {
  #isRestored = false;

  override restore(bytes: Uint8Array): void {
    super.restore(bytes);
    this.#isRestored = true;
  }

  protected override changed(before: ShardConfiguration): void {
    const { groups } = this.newest;
    if (!this.#isRestored || groups.length === before.groups.length) return;
    Object.assign(this.newest, { owners: rebalance(before.owners, [...groups].reverse()) });
  }
}

/** Moves only the first of the requested shards, and reports success. */
class LazyController extends WatchedController {
  protected override changed(before: ShardConfiguration): void {
    const { groups, owners } = this.newest;
    const first = owners.findIndex((owner, shard) => owner !== before.owners[shard]);
    if (groups.length !== before.groups.length || first < 0) return;
    Object.assign(this.newest, { owners: before.owners.with(first, owners[first] as number) });
  }
}

/** Makes each redirect name the group that sent it, so the client retries the same group. */
function withoutRedirects(host: ClientHost): ClientHost {
  const rewrite = (from: string, payload: Uint8Array): Uint8Array => {
    const answer = answerIn(payload);
    const gid = Number(/^g(\d+)n/.exec(from)?.[1]);
    if (answer?.status !== 'done' || Number.isNaN(gid)) return payload;
    const stay = encodeRefused('misrouted', textOfElsewhere({ gid, isNew: true }));
    const isRedirect = (result?: Uint8Array) => result && answerIn(result)?.status === 'misrouted';
    return encodeResults(answer.results.map((it) => (isRedirect(it) ? stay : it)));
  };
  return interceptCalls(host, ({ answered }) => ({
    answered: (from, payload) => answered(from, rewrite(from, payload)),
  }));
}

export const SHARDS_BUGS: Readonly<Record<string, InjectedBug>> = {
  'J1-source-serves-on': {
    what: 'the previous owner keeps executing operations on a shard after the handover',
    caughtBy: ['S20', 'S15', 'S16', 'S22', 'S14'],
    parts: { group: UnfencedGroup },
  },
  'J2-early-copy': {
    what: 'a move loses the writes that were made while the shard was being copied',
    caughtBy: ['S13', 'S15', 'S16', 'S22'],
    parts: { group: StaleCopyGroup },
  },
  'J3-sessions-stay': {
    what: 'a shard moves without its sessions',
    caughtBy: ['S15', 'S19', 'S22'],
    parts: { group: ForgetfulGroup },
  },
  'J4-next-while-moving': {
    what: "a group starts a configuration while the previous one's moves are pending",
    caughtBy: ['S21'],
    parts: { group: ImpatientGroup, mover: ImpatientMover },
  },
  'J5-any-number': {
    what: 'a group accepts a shard move step that belongs to another configuration',
    caughtBy: ['S22', 'S20', 'S15', 'S16'],
    parts: { group: AnyConfigurationGroup },
  },
  'J6-deleted-uncommitted': {
    what: 'the previous owner deletes a shard before the new owner has committed it',
    caughtBy: ['S22'],
    parts: { mover: EarlyDeleteMover },
  },
  'J6-source-not-told': {
    what: 'the new owner does not wait until the previous owner has deleted its copy',
    caughtBy: ['S22'],
    parts: { group: ForgettingGroup },
  },
  'J19-moved-in-part': {
    what: 'the controller moves only the first of several shards',
    caughtBy: ['S50'],
    parts: { controller: LazyController },
  },
  'J11-promised-as-done': {
    what: 'a group reports a configuration as complete while its moves are pending',
    caughtBy: ['S21'],
    parts: { group: EarlySettledGroup },
  },
  'J12-waits-for-its-own': {
    what: 'a group hands over no shards while it is waiting to receive one',
    caughtBy: ['L9'],
    parts: { group: WaitingGroup },
  },
  'J13-order-of-memory': {
    what: "shard balancing depends on the order of the groups in a controller's memory",
    caughtBy: ['S23'],
    parts: { controller: UnsortedController },
  },
  'J14-frozen-at-once': {
    what: 'a shard is not served while it is copied',
    caughtBy: ['S22'],
    parts: { group: FreezingGroup },
  },
  'leaver-stays-out': {
    what: 'a group that has handed over its last shard does not notice that it has left',
    caughtBy: ['L9', 'L8'],
    parts: { group: LingeringGroup },
  },
  'move-skips-time': {
    what: "a shard that moves to a group whose log is further ahead jumps to that group's time",
    caughtBy: ['S95'],
    parts: { group: MoveCountingGroup },
  },
  'move-pauses-others': {
    what: 'a group that gets all shards pauses the clocks of shards that did not move',
    caughtBy: ['S46'],
    parts: { group: AligningGroup },
  },
  'J15-stale-route': {
    what: "a client keeps sending requests to a shard's previous owner",
    caughtBy: ['L8'],
    parts: { clientHost: withoutRedirects },
  },
  'J3-replies-stay': {
    what: 'a shard moves without the replies that its sessions keep for retries',
    caughtBy: ['S15', 'S19', 'S22'],
    parts: { group: ReplylessGroup },
  },
  'J1-frozen-serves': {
    what: 'the previous owner executes writes on a frozen shard',
    caughtBy: ['S20', 'S15', 'S16', 'S22', 'S14'],
    parts: { group: UnfrozenGroup },
  },
};

export function partsOf(bug: string | undefined): ShardParts {
  const correct: ShardParts = {
    group: WatchedGroup,
    mover: Mover,
    controller: WatchedController,
    clientHost: (host) => host,
  };
  return { ...correct, ...(bug === undefined ? {} : SHARDS_BUGS[bug]?.parts) };
}
