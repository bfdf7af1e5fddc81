/**
 * A replica that reports everything it executes, restores or writes to the checkers. It uses the
 * production components, unless an injected bug replaces one.
 */
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import type { LeaderWork } from '../../../../actors/rsm/leader-work.js';
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import type { Pace, RsmHost, RsmOptions } from '../../../../actors/rsm/rsm.js';
import { type Session, Sessions } from '../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import type { TimeKeeper } from '../../../../actors/rsm/time-keeper.js';
import { Waiters } from '../../../../actors/rsm/waiters.js';
import type { SimPortContext, SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import type { RestoreChecker } from '../restore/checker.js';
import { smallLog } from '../small-log.js';
import {
  CheckedRsm,
  completionsOf,
  ObservedReplicated,
  replayBudgetOf,
  snapshotsOf,
} from './checked-rsm.js';
import type { KvChecker } from './checker.js';
import type { WallClocks } from './wall-clocks.js';

/** The replicas' whole states are compared at every multiple of this index. */
const DIGEST_ENTRIES = 32;
/** Small slices, so that most snapshots and bursts take several turns to apply. */
const PACE: Pace = { sliceBytes: 400, wholeBytesMax: 150 };

export interface Checkers {
  readonly kv: Pick<KvChecker, 'applied' | 'snapshot'>;
  readonly restores?: RestoreChecker;
  readonly sometimes: (what: string) => void;
}

/** The information available to a component or its faulty variant. */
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
  readonly work?: LeaderWork;
  /** See `Pace`. */
  readonly yieldsAtStartup?: boolean;
  readonly time?: (
    replicated: Replicated,
    options: RsmOptions,
    replica: ReplicaContext,
  ) => TimeKeeper;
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
      this.#sometimes('kv: duplicate not executed again');
      if (this.#isRestored) this.#sometimes('kv: duplicate not executed after a snapshot');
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
    if (all.length > 0) this.#sometimes('kv: a leader stepped down with pending requests');
    return all;
  }
}

class WatchedReplicated extends ObservedReplicated {
  readonly #replica: ReplicaContext;

  constructor(machine: StateMachine, sessions: Sessions, replica: ReplicaContext) {
    super(machine, sessions);
    this.#replica = replica;
  }

  /** Reports each entry's outcome to the checker. */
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

  checkState(): void {
    this.checkSnapshot(this.lastApplied, this.wholeState());
  }

  /** Compares the serialized state at this index with that of the other replicas. */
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
    const pace = { ...PACE, yieldsAtStartup: parts.yieldsAtStartup ?? false };
    const time = parts.time?.(replicated, options, replica);
    super({ replicated, options, pace, waiters, time, clocks: replica.wallClocks }, host, context);
    this.replica = replica;
    this.#watched = replicated;
  }

  checkState(): void {
    this.#watched.checkState();
  }

  checkSnapshot(index: number, bytes: Uint8Array): void {
    this.#watched.checkSnapshot(index, bytes);
  }

  override restoreFrom(...args: Parameters<CheckedRsm['restoreFrom']>): void {
    super.restoreFrom(...args);
    if (!this.isCurrent) this.#watched.sometimes('kv: a snapshot restored over several turns');
  }

  /** A shutdown can request a snapshot at any time. The worst time is during a catch-up. */
  override beginTurn(now: number): void {
    super.beginTurn(now);
    if (!this.isCurrent) this.takeSnapshot();
  }

  override readsConfirmed(waiters: readonly unknown[]): void {
    if (!this.isCurrent) this.#watched.sometimes('kv: reads waited for the state');
    super.readsConfirmed(waiters);
  }
}

export const CORRECT_PARTS: ReplicaParts = {
  // Tiny chunks let the state change a lot during a snapshot.
  machine: () => new KvMachine({ wholeBytesMax: 200, chunkBytes: 60 }),
  sessions: (ttlMicros, replica) => new WatchedSessions(ttlMicros, replica),
  waiters: (replica) => new WatchedWaiters(replica),
  service: WatchedRsm,
};

export function replicaPorts(
  sim: Simulation,
  checkers: Checkers,
  options: RsmOptions,
  parts: ReplicaParts,
  wallClocks?: WallClocks,
): SimPorts {
  return (context) => {
    const { name } = context;
    const log = smallLog(context.archive);
    const clock = () => options.epochMicros + sim.actor(name).clock.now();
    const checkState = (index: number, whole: Uint8Array) => service.checkSnapshot(index, whole);
    const snapshots = new SnapshotStore();
    const host: RsmHost = {
      log,
      complete: completionsOf(context),
      snapshot: snapshotsOf(context, 1, () => service, checkState),
      replay: replayBudgetOf(context, snapshots),
      ...(parts.work && { work: parts.work }),
    };
    const replica = { name, checkers, clock, wallClocks };
    const service: WatchedRsm = new parts.service(options, host, parts, context, replica);
    checkers.restores?.watch(service.replicated);
    context.onStop(() => service.shutDown());
    return { log, snapshots, service };
  };
}
