/**
 * Wraps a replica's service with checkers, for any state machine. Its snapshots include the Raft
 * checker's hash of the log, and the time checkers see its timestamps.
 */

import { concatenate } from '../../../../actors/codec/bytes.js';
import { decode, encode } from '../../../../actors/codec/positional.js';
import type { LogCache } from '../../../../actors/log-cache.js';
import type { Input } from '../../../../actors/ports.js';
import type { RestoreSink } from '../../../../actors/raft/backlog.js';
import type { SnapshotTaken } from '../../../../actors/raft/inbox.js';
import {
  memorySource,
  type SnapshotSource,
  type SnapshotStore,
} from '../../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { Rsm, type RsmHost, type RsmOptions, type RsmParts } from '../../../../actors/rsm/rsm.js';
import type { Sessions } from '../../../../actors/rsm/sessions.js';
import type { ReplayBudget } from '../../../../actors/rsm/snapshot-rule.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import type { SimPortContext } from '../../sim/sim-ports.js';
import { foldEntry } from '../raft/state-hash.js';
import { Effects } from './effects.js';
import type { NeverEarlyChecker } from './never-early.js';
import { StampChecker } from './stamps.js';
import type { WallClocks } from './wall-clocks.js';

/** A replicated state that reports each applied entry and each restore. */
export class ObservedReplicated extends Replicated {
  /** Set once, by its service: called after each entry. */
  onExecuted: ((index: number) => void) | undefined;
  /** Set once, by its service: called after a snapshot has replaced the state. */
  onRestored: ((index: number) => void) | undefined;
  readonly effects: Effects;

  constructor(machine: StateMachine, sessions: Sessions) {
    super(machine, sessions);
    this.effects = new Effects(machine);
  }

  override apply(...args: Parameters<Replicated['apply']>): Uint8Array | undefined {
    const answer = super.apply(...args);
    this.onExecuted?.(args[0]);
    return answer;
  }

  override restore(index: number, bytes: Uint8Array): void {
    super.restore(index, bytes);
    this.onRestored?.(index);
  }

  override beginRestore(index: number): RestoreSink {
    const sink = super.beginRestore(index);
    const end = (): void => {
      sink.end();
      this.onRestored?.(index);
    };
    return { take: (bytes) => sink.take(bytes), end };
  }

  wholeState(): Uint8Array {
    const state = super.snapshot();
    return state instanceof Uint8Array ? state : concatenate([...state]);
  }
}

/** A log may exceed its limit by the entries that arrive during a snapshot. */
const LOG_SLACK_BYTES = 20_000;

/** The message kinds that the service handles. Raft handles all others. */
const IS_OF_SERVICE = /^rsm/;

export interface CheckedParts extends RsmParts {
  readonly replicated: ObservedReplicated;
  readonly options: RsmOptions;
  /** Undefined: the wall clock follows the replica's own, and its time is not checked. */
  readonly clocks?: WallClocks | undefined;
  /** Identifies the log in a run with several groups. */
  readonly logName?: string;
}

/** Maintains the Raft checker's hash of the log, and stores it in snapshots. */
export abstract class CheckedRsm extends Rsm {
  protected readonly context: SimPortContext;
  readonly #log: LogCache;
  readonly #maxRaftState: number;
  readonly #neverEarly: NeverEarlyChecker | undefined;
  readonly #clocks: WallClocks | undefined;
  readonly #logName: string;
  #stamps = new StampChecker();
  #isFirstStamp = false;
  #fold = 0;

  constructor(
    { replicated, options, clocks, logName = 'the log', ...parts }: CheckedParts,
    host: RsmHost,
    context: SimPortContext,
  ) {
    const timed = clocks ? { ...host, readClock: clocks.readerFor(context) } : host;
    super(replicated, options, timed, parts);
    this.#neverEarly = clocks?.checker;
    this.#clocks = clocks;
    this.#logName = logName;
    replicated.onExecuted = (index) =>
      this.#neverEarly?.executed(logName, index, () => this.times());
    replicated.onRestored = () => this.checkState();
    this.context = context;
    this.#log = host.log;
    this.#maxRaftState = options.maxRaftState;
  }

  /** The hash of the log up to the last entry. */
  get fold(): number {
    return this.#fold;
  }

  /** Describes anything that an idle replica should have cleaned up. */
  get leftover(): string | undefined {
    const { name } = this.context;
    const { replicated } = this;
    const due = replicated.machine.dueMicros?.(replicated.offsetMicros);
    if (due !== undefined) return `${name} has not expired a lock that is due at ${due} µs`;
    const { sizeBytes } = this.#log;
    // A replica takes a snapshot only if it compacts half of the log (`SnapshotRule`).
    const bytesMax = Math.max(this.#maxRaftState + LOG_SLACK_BYTES, 2 * LOG_SLACK_BYTES);
    const isLong = this.#maxRaftState >= 0 && sizeBytes > bytesMax;
    return isLong ? `the log of ${name} has ${sizeBytes} bytes, more than ${bytesMax}` : undefined;
  }

  override receive(...given: Parameters<Rsm['receive']>): ReturnType<Rsm['receive']> {
    const [inputs, turn, ports, events] = given;
    const views: Uint8Array[] = [];
    const lent = inputs.map((input) => this.#lend(input, views));
    const rest = super.receive(lent, turn, ports, events);
    // Overwrite the payloads, to expose any that the service kept without copying.
    for (const view of views) view.fill(0xff);
    for (const event of events) {
      if (event.type !== 'propose' || !this.leads || !this.isCurrent) continue;
      const problem = this.#stamps.proposed(event, this.replicated.lastApplied);
      if (problem !== undefined) this.#fail('S46', problem);
    }
    return rest;
  }

  /** Gives the service a copy of the payload that is valid for this turn only. */
  #lend(input: Input, views: Uint8Array[]): Input {
    if (input.type !== 'message' || !IS_OF_SERVICE.test(input.envelope.kind)) return input;
    const payload = input.envelope.payload.slice();
    views.push(payload);
    return { type: 'message', envelope: { ...input.envelope, payload } };
  }

  override admitted(effect: Parameters<Rsm['admitted']>[0]): void {
    this.#stamps.admitted(effect.first + effect.waiters.length - 1);
    if (this.#isFirstStamp && this.#clocks?.mayHaveMissedStep(this.context.name)) {
      this.#neverEarly?.allowJump();
    }
    this.#isFirstStamp = false;
    for (const offset of effect.waiters.keys()) {
      this.#neverEarly?.stamped(this.#logName, effect.first + offset, effect.term);
    }
    super.admitted(effect);
  }

  override apply(index: number, term: number, command: Uint8Array | null): void {
    this.#fold = foldEntry(this.#fold, index, command);
    this.#neverEarly?.committed(this.#logName, index, term);
    super.apply(index, term, command);
  }

  override restoreFrom(index: number, term: number, source: SnapshotSource): void {
    const [fold, state] = decode(source.read(0, source.sizeBytes)) as [number, Uint8Array];
    this.#fold = fold;
    super.restoreFrom(index, term, memorySource(state));
  }

  override elected(term: number): void {
    this.#stamps = new StampChecker();
    this.#isFirstStamp = true;
    super.elected(term);
  }

  /** A leader that steps down must fail all of its pending requests (L12). */
  override resigned(): void {
    super.resigned();
    const { waiterCount } = this;
    if (waiterCount > 0) this.#fail('L12', `stepped down, but kept ${waiterCount} requests`);
  }

  #fail(invariant: string, problem: string): void {
    this.context.kernel.violate(`raft.${invariant}`, `${this.context.name} ${problem}`);
  }

  /** The clocks that this replica uses for TTLs, by name. */
  protected times(): readonly (readonly [name: string, timeMicros: number])[] {
    return [[this.#logName, this.replicated.timeMicros]];
  }

  /** Compares the whole state with that of the other replicas. */
  abstract checkState(): void;
}

/** The time needed to apply one slice of a snapshot or of a long log. */
const SLICE_MICROS = 300;

/** Delivers completion events to a simulated replica. */
export function completionsOf(context: SimPortContext): RsmHost['complete'] {
  return (port, event) => {
    if (port === 'slice') context.after(SLICE_MICROS, () => context.complete(port, event));
    else context.complete(port, event);
  };
}

/** Triggers snapshots as in production, in the runs where `rsm.replayedBytes` is small. */
export function replayBudgetOf(context: SimPortContext, snapshots: SnapshotStore): ReplayBudget {
  const random = context.stream('replay');
  const allowanceBytes = random.pick([0, 2000] as const);
  return {
    snapshotBytes: () => snapshots.latest?.source.sizeBytes ?? 0,
    allowanceBytes: () => allowanceBytes,
    random: () => random.uint32(),
  };
}

/** The delay between two writes of snapshot chunks. */
const CHUNK_MICROS = 2000;

/** Writes snapshots in chunks, while the replica keeps applying entries. */
export function snapshotsOf(
  context: SimPortContext,
  chunksAtOnce: number,
  service: () => CheckedRsm,
  checkState: (index: number, whole: Uint8Array) => void,
): RsmHost['snapshot'] {
  let isTaking = false;
  return (index, take) => {
    if (isTaking) return false;
    isTaking = true;
    const { fold } = service();
    const state = take();
    const chunks = state instanceof Uint8Array ? [state] : state;
    pull(context, chunks, chunksAtOnce, (whole) => {
      isTaking = false;
      checkState(index, whole);
      const taken = { type: 'snapshotTaken', index, bytes: encode([fold, whole]) } as const;
      context.complete('service', taken satisfies SnapshotTaken);
    });
    return true;
  };
}

function pull(
  context: SimPortContext,
  chunks: Iterable<Uint8Array>,
  atOnce: number,
  done: (whole: Uint8Array) => void,
): void {
  const iterator = chunks[Symbol.iterator]();
  const pieces: Uint8Array[] = [];
  const next = (): void => {
    for (;;) {
      const { done: isEnd, value } = iterator.next();
      if (isEnd === true) {
        done(concatenate(pieces));
        return;
      }
      pieces.push(value);
      // Never pause after the first chunk, so that a snapshot of one chunk takes no time.
      if (pieces.length > 1 && pieces.length % atOnce === 0) break;
    }
    context.after(CHUNK_MICROS, next);
  };
  next();
}
