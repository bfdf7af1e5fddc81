/**
 * A replica that reports everything it executes, restores or writes to the checkers. It uses the
 * production components, unless an injected bug replaces one.
 */
import { KvMachine } from '../../../../../actors/kv/kv-machine.js';
import { SnapshotStore } from '../../../../../actors/raft/snapshot-store.js';
import type { Replicated } from '../../../../../actors/rsm/replicated.js';
import type { Pace, RsmHost, RsmOptions } from '../../../../../actors/rsm/rsm.js';
import { type Session, Sessions } from '../../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../../actors/rsm/state-machine.js';
import type { TimeKeeper } from '../../../../../actors/rsm/time-keeper.js';
import { Waiters } from '../../../../../actors/rsm/waiters.js';
import type { SimPortContext, SimPorts } from '../../sim-ports.js';
import type { RaftChecker } from '../raft/checker.js';
import { smallLog } from '../small-log.js';
import { CheckedRsm, completionsOf, ObservedReplicated, snapshotsOf } from './checked-rsm.js';
import type { KvChecker } from './checker.js';
import type { WallClocks } from './wall-clocks.js';

/** All replicas compare their whole states at every such index. */
const DIGEST_ENTRIES = 32;
/** So little that what a burst commits, and most snapshots, take several turns. */
const PACE: Pace = { sliceBytes: 400, wholeBytesMax: 150 };

export interface Checkers {
  readonly raft: RaftChecker;
  readonly kv: Pick<KvChecker, 'applied' | 'snapshot'>;
  readonly sometimes: (what: string) => void;
}

/** What a wrong part may know. */
export interface ReplicaContext {
  readonly name: string;
  readonly checkers: Checkers;
  /** Unix time by the node's own clock. */
  readonly clock: () => number;
  readonly wallClocks?: WallClocks | undefined;
}

/** Component factories. Injected bugs replace them with faulty variants. */
export interface ReplicaParts {
  readonly machine: (replica: ReplicaContext) => StateMachine;
  readonly sessions: (ttlMicros: number, replica: ReplicaContext) => Sessions;
  readonly waiters: (replica: ReplicaContext) => Waiters;
  readonly service: typeof WatchedRsm;
  /** See `Pace`. */
  readonly yieldsAtStartup?: boolean;
  readonly time?: (replicated: Replicated, options: RsmOptions, replica: ReplicaContext) => TimeKeeper;
}

class WatchedSessions extends Sessions {
  readonly #sometimes: (what: string) => void;
  #isRestored = false;

  constructor(ttlMicros: number, { checkers }: ReplicaContext) {
    super(ttlMicros);
    this.#sometimes = checkers.sometimes;
  }

  override find(session: Session, sequence: number): Uint8Array | undefined {
    const reply = super.find(session, sequence);
    if (reply !== undefined) {
      this.#sometimes('kv: copy not executed again');
      if (this.#isRestored) this.#sometimes('kv: copy not executed after a snapshot');
    }
    return reply;
  }

  override read(...args: Parameters<Sessions['read']>): void {
    this.#isRestored = true;
    super.read(...args);
  }
}

class WatchedWaiters extends Waiters {
  readonly #sometimes: (what: string) => void;

  constructor({ checkers }: ReplicaContext) {
    super();
    this.#sometimes = checkers.sometimes;
  }

  override takeAll(): ReturnType<Waiters['takeAll']> {
    const all = super.takeAll();
    if (all.length > 0) this.#sometimes('kv: waiters ended with the office');
    return all;
  }
}

class WatchedReplicated extends ObservedReplicated {
  readonly #replica: ReplicaContext;

  constructor(machine: StateMachine, sessions: Sessions, replica: ReplicaContext) {
    super(machine, sessions);
    this.#replica = replica;
  }

  /** As it is asked, or not: a replica that nobody waits for gives no answer here either. */
  override apply(
    index: number,
    entry: Uint8Array | null,
    isAsking: boolean,
  ): Uint8Array | undefined {
    const answer = super.apply(index, entry, isAsking);
    const { name, checkers } = this.#replica;
    const [sessions, effects] = [this.sessionCount, this.effects.take()];
    checkers.kv.applied(name, index, entry, { answer, sessions, effects });
    if (index % DIGEST_ENTRIES === 0) this.checkState();
    return answer;
  }

  sometimes(what: string): void {
    this.#replica.checkers.sometimes(what);
  }

  /** The whole state, now. */
  checkState(): void {
    this.checkSnapshot(this.lastApplied, this.wholeState());
  }

  /** The state after that entry, as it was written. */
  checkSnapshot(index: number, bytes: Uint8Array): void {
    this.#replica.checkers.kv.snapshot(this.#replica.name, index, bytes);
  }
}

export class WatchedRsm extends CheckedRsm {
  protected readonly replica: ReplicaContext;
  readonly #watched: WatchedReplicated;

  constructor(
    options: RsmOptions,
    host: RsmHost,
    parts: ReplicaParts,
    context: SimPortContext,
    replica: ReplicaContext,
  ) {
    const sessions = parts.sessions(options.sessionTtlMicros, replica);
    const replicated = new WatchedReplicated(parts.machine(replica), sessions, replica);
    const waiters = parts.waiters(replica);
    const { raft } = replica.checkers;
    const pace = { ...PACE, yieldsAtStartup: parts.yieldsAtStartup ?? false };
    const time = parts.time?.(replicated, options, replica);
    super(
      { replicated, options, pace, waiters, time, raft, clocks: replica.wallClocks },
      host,
      context,
    );
    this.replica = replica;
    this.#watched = replicated;
  }

  /** The state is the one that it should be. */
  checkState(): void {
    this.#watched.checkState();
  }

  /** So is what was written of it, a piece at a time. */
  checkSnapshot(index: number, bytes: Uint8Array): void {
    this.#watched.checkSnapshot(index, bytes);
  }

  override restoreFrom(...args: Parameters<CheckedRsm['restoreFrom']>): void {
    super.restoreFrom(...args);
    if (!this.isCurrent) this.#watched.sometimes('kv: a snapshot restored over several turns');
  }

  override readsConfirmed(waiters: readonly unknown[]): void {
    if (!this.isCurrent) this.#watched.sometimes('kv: reads waited for the state');
    super.readsConfirmed(waiters);
  }

  /** What was restored must be what was written. */
  protected override restored(index: number): void {
    super.restored(index);
    this.checkState();
  }
}

export const CORRECT_PARTS: ReplicaParts = {
  // Chunks of an item or two, so that much changes while a snapshot is taken.
  machine: () => new KvMachine({ wholeBytesMax: 200, chunkBytes: 60 }),
  sessions: (ttlMicros, replica) => new WatchedSessions(ttlMicros, replica),
  waiters: (replica) => new WatchedWaiters(replica),
  service: WatchedRsm,
};

export function replicaPorts(
  checkers: Checkers,
  options: RsmOptions,
  parts: ReplicaParts,
  clockOf: (name: string) => number,
  wallClocks?: WallClocks,
): SimPorts {
  return (context) => {
    const { name } = context;
    const log = smallLog(context.archive);
    const clock = () => options.epochMicros + clockOf(name);
    const checkState = (index: number, whole: Uint8Array) => service.checkSnapshot(index, whole);
    const host: RsmHost = {
      log,
      complete: completionsOf(context),
      snapshot: snapshotsOf(context, 1, () => service, checkState),
    };
    const replica = { name, checkers, clock, wallClocks };
    const service: WatchedRsm = new parts.service(options, host, parts, context, replica);
    context.onStop(() => service.shutDown());
    return { log, snapshots: new SnapshotStore(), service };
  };
}
