/**
 * A replica service that keeps its turns short. It restores a large snapshot or applies a long log
 * in slices, one per turn (`actors/raft/paced-service.ts`). Until it has caught up with the commit
 * index, it answers no reads and does no leader work.
 */
import type { RaftEvent } from '../../machines/raft/messages.js';
import type { ActorPorts, Input, Micros, TimersPort, Turn } from '../ports.js';
import { CountedSlices, type NodeService, PacedService } from '../raft/paced-service.js';
import type { SnapshotSource } from '../raft/snapshot-store.js';
import type { Replicated } from './replicated.js';
import { Rsm, type RsmHost, type RsmOptions } from './rsm.js';
import type { Waiters } from './waiters.js';

/** Limits the work of one turn. Sizes are in bytes of snapshot data or log entries. */
export interface Pace {
  readonly sliceBytes: number;
  /** A snapshot up to this size is restored at once. */
  readonly wholeBytesMax: number;
  /**
   * Set when all replicas start together. Replicas other than the leader then pause between slices
   * of the replay.
   */
  readonly isPatient?: boolean;
  /**
   * If true, a follower first writes and acknowledges new entries, and applies committed entries in
   * a later turn. The leader waits for the acknowledgement, but no client waits for a follower's
   * state.
   */
  readonly isAnswerFirst?: boolean;
}

/** A slice of small commands takes a few milliseconds. */
export const DEFAULT_PACE: Pace = {
  sliceBytes: 128 * 1024,
  wholeBytesMax: 512 * 1024,
  isAnswerFirst: true,
};

/**
 * When all replicas on a machine start together, clients wait only for the leaders. The other
 * replicas yield the CPU by pausing for `PAUSE_MICROS` after each slice of their initial replay.
 * They stop pausing after `PAUSES_FOR_MICROS`.
 */
const PAUSE_MICROS = 30_000;
const PAUSES_FOR_MICROS = 20_000_000;
const SLICE_TIMER = 'slice';

const isSlice = (input: Input): boolean => {
  if (input.type === 'timer') return input.timer === SLICE_TIMER;
  return input.type === 'completed' && input.port === 'slice';
};
const isNoSlice = (input: Input): boolean => !isSlice(input);

export class PacedRsm extends Rsm {
  readonly #paced: PacedService;
  readonly #slices: CountedSlices;
  /** The slice that the next turn runs first. */
  #slice: (() => void) | undefined;
  /** The next slice is started by a timer instead of immediately. */
  #isPausing = false;
  #isPatient: boolean;
  readonly #isAnswerFirst: boolean;
  readonly #log: RsmHost['log'];
  /** The time and log index at which pausing ends. Set in the first turn. */
  #pauseLimit: { readonly until: Micros; readonly upTo: number } | undefined;
  readonly #wake: () => void;
  /** Reads that wait until the state has caught up. */
  #confirmed: unknown[] = [];

  constructor(
    replicated: Replicated,
    options: RsmOptions,
    host: RsmHost,
    { sliceBytes, wholeBytesMax, isPatient = false, isAnswerFirst = false }: Pace = DEFAULT_PACE,
    waiters?: Waiters,
  ) {
    super(replicated, options, host, waiters);
    this.#log = host.log;
    this.#isPatient = isPatient;
    this.#isAnswerFirst = isAnswerFirst;
    this.#wake = () => host.complete('slice', 'next');
    const whole: NodeService = {
      apply: (index, term, command) => super.apply(index, term, command),
      restore: (index, term, bytes) => {
        super.restore(index, term, bytes);
        this.restored(index);
      },
      beginRestore: (index) => {
        const sink = super.beginRestore(index);
        const end = (): void => {
          sink.end();
          this.restored(index);
        };
        return { take: (bytes) => sink.take(bytes), end };
      },
    };
    this.#slices = new CountedSlices(sliceBytes);
    this.#paced = new PacedService(whole, {
      log: host.log,
      slices: this.#slices,
      wholeBytesMax,
      pieceBytes: sliceBytes,
      groupEntries: 1,
      later: (work) => {
        this.#slice = work;
        if (!this.#isPausing) this.#wake();
      },
      afterSlice: () => {},
    });
  }

  override get isCurrent(): boolean {
    return !this.#paced.isBehind;
  }

  override receive(
    given: readonly Input[],
    turn: Turn,
    ports: Pick<ActorPorts, 'logger' | 'timers'>,
    events: RaftEvent[],
  ): readonly Input[] {
    this.#pauseLimit ??= { until: turn.now + PAUSES_FOR_MICROS, upTo: this.#log.lastIndex };
    let inputs = given;
    if (given.some(isSlice)) {
      inputs = given.filter(isNoSlice);
      this.beginTurn(turn.now);
      if (this.#slice !== undefined) this.#runSlice(this.#slice, turn, ports.timers);
    }
    this.#paced.beginTurn();
    if (this.#isAnswerFirst && !this.leads) this.#slices.spent(Number.POSITIVE_INFINITY);
    return super.receive(inputs, turn, ports, events);
  }

  override apply(index: number, term: number, command: Uint8Array | null): void {
    this.#paced.apply(index, term, command);
  }

  override restore(index: number, term: number, bytes: Uint8Array): void {
    this.#paced.restore(index, term, bytes);
  }

  restoreFrom(index: number, term: number, source: SnapshotSource): void {
    this.#paced.restoreFrom(index, term, source);
  }

  override readsConfirmed(waiters: readonly unknown[]): void {
    if (this.isCurrent) super.readsConfirmed(waiters);
    else this.#confirmed.push(...waiters);
  }

  override elected(term: number): void {
    this.#isPatient = false;
    if (this.#isPausing) this.#wake();
    this.#isPausing = false;
    super.elected(term);
  }

  override resigned(): void {
    this.#confirmed = [];
    super.resigned();
  }

  override settle(timers: TimersPort): void {
    if (this.isCurrent) super.settle(timers);
  }

  override takeSnapshot(): void {
    if (this.isCurrent) super.takeSnapshot();
  }

  /** A hook that is called after a snapshot has been restored. */
  protected restored(_index: number): void {}

  #runSlice(work: () => void, { now }: Turn, timers: TimersPort): void {
    this.#slice = undefined;
    const { until = 0, upTo = 0 } = this.#pauseLimit ?? {};
    this.#isPausing = this.#isPatient && now < until && this.replicated.lastApplied < upTo;
    work();
    if (!this.isCurrent) {
      if (this.#isPausing) timers.set(SLICE_TIMER, PAUSE_MICROS);
      return;
    }
    this.#isPausing = false;
    const confirmed = this.#confirmed;
    this.#confirmed = [];
    if (confirmed.length > 0) super.readsConfirmed(confirmed);
    super.settle(timers);
  }
}
