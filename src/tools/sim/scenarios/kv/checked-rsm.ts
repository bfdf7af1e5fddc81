/**
 * Wraps a replica's service with checkers, for any state machine. The Raft checker sees what it
 * applies and restores, and its replies are checked as they are sent.
 */

import { concatenate } from '../../../../../actors/codec/bytes.js';
import { decode, encode } from '../../../../../actors/codec/positional.js';
import type { LogCache } from '../../../../../actors/log-cache.js';
import type { Input, Outgoing, RouterPort } from '../../../../../actors/ports.js';
import type { RestoreSink } from '../../../../../actors/raft/backlog.js';
import type { SnapshotTaken } from '../../../../../actors/raft/inbox.js';
import { memorySource, type SnapshotSource } from '../../../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../../../actors/rsm/replicated.js';
import {
  Rsm,
  type RsmHost,
  type RsmOptions,
  type RsmParts,
} from '../../../../../actors/rsm/rsm.js';
import type { Sessions } from '../../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../../actors/rsm/state-machine.js';
import type { SimPortContext } from '../../sim-ports.js';
import type { RaftChecker } from '../raft/checker.js';
import { foldEntry } from '../raft/state-hash.js';
import { Effects } from './effects.js';
import type { NeverEarlyChecker } from './never-early.js';
import { ReplyChecker } from './replies.js';
import { StampChecker } from './stamps.js';
import type { WallClocks } from './wall-clocks.js';

type Caller = Parameters<ReplyChecker['admitted']>[0][number];

/** A state that says what it has executed. */
export class ObservedReplicated extends Replicated {
  /** Set once, by its service. */
  receive: ReplyChecker | undefined;
  /** Set once, by its service: called after each entry. */
  onExecuted: ((index: number) => void) | undefined;
  /** Set once, by its service: called after a snapshot has replaced the state. */
  onRestored: ((index: number) => void) | undefined;
  readonly effects: Effects;

  constructor(machine: StateMachine, sessions: Sessions) {
    super(machine, sessions);
    this.effects = new Effects(machine, (what) => this.receive?.fail('S28', what));
  }

  override apply(...args: Parameters<Replicated['apply']>): Uint8Array | undefined {
    const answer = super.apply(...args);
    const [index, entry] = args;
    this.receive?.executed(index, entry, answer);
    this.onExecuted?.(index);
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

  /** The whole state, now. */
  wholeState(): Uint8Array {
    const state = super.snapshot();
    return state instanceof Uint8Array ? state : concatenate([...state]);
  }
}

/** What may stand in a log beyond its bound: what came while a snapshot was taken, and is kept. */
const LOG_SLACK_BYTES = 20_000;

/** The kinds of message that the service takes; all others are Raft's. */
const IS_OF_SERVICE = /^rsm/;

export interface CheckedParts extends RsmParts {
  readonly replicated: ObservedReplicated;
  readonly options: RsmOptions;
  /** Undefined: nobody judges the logs, and what clients are told. */
  readonly raft?: RaftChecker | undefined;
  /** Undefined: the wall clock follows the replica's own, and its time is not checked. */
  readonly clocks?: WallClocks | undefined;
  /** Tells the logs of one run apart. */
  readonly logName?: string;
}

/** Keeps the Raft oracle's hash of the log beside the state, and in its snapshots. */
export class CheckedRsm extends Rsm {
  protected readonly context: SimPortContext;
  readonly #log: LogCache;
  readonly #maxRaftState: number;
  readonly #raft: RaftChecker | undefined;
  readonly #replies: ReplyChecker | undefined;
  /** What was committed when a read was asked for. */
  readonly #asked = new WeakMap<object, number>();
  readonly #neverEarly: NeverEarlyChecker | undefined;
  readonly #logName: string;
  #stamps = new StampChecker();
  isLeader = false;
  #fold = 0;

  constructor(
    { replicated, options, raft, clocks, logName = 'the log', ...parts }: CheckedParts,
    host: RsmHost,
    context: SimPortContext,
  ) {
    const timed = clocks ? { ...host, readClock: clocks.readerFor(context.name) } : host;
    super(replicated, options, timed, parts);
    this.#neverEarly = clocks?.checker;
    this.#logName = logName;
    replicated.onExecuted = (index) => this.#neverEarly?.executed(logName, index, () => this.times());
    replicated.onRestored = (index) => this.restored(index);
    this.context = context;
    this.#log = host.log;
    this.#maxRaftState = options.maxRaftState;
    this.#raft = raft;
    if (raft === undefined) return;
    this.#replies = new ReplyChecker({
      name: context.name,
      committed: () => raft.committed,
      leads: () => this.isLeader,
      fail: (invariant, detail) => raft.fail(invariant, detail),
    });
    replicated.receive = this.#replies;
  }

  /** The hash of the log up to the last entry. */
  get fold(): number {
    return this.#fold;
  }

  /** What is left over when nobody asks for anything any more; or undefined. */
  get leftover(): string | undefined {
    const { name } = this.context;
    const { waiterCount, replicated } = this;
    if (waiterCount > 0) return `${waiterCount} wait at ${name}`;
    const due = replicated.machine.dueMicros?.(replicated.offsetMicros);
    if (due !== undefined) return `${name} has something that ends at ${due}`;
    const { sizeBytes } = this.#log;
    // A replica takes a snapshot only if it compacts half of the log (`SnapshotRule`).
    const bytesMax = Math.max(this.#maxRaftState + LOG_SLACK_BYTES, 2 * LOG_SLACK_BYTES);
    const isLong = this.#maxRaftState >= 0 && sizeBytes > bytesMax;
    return isLong ? `the log of ${name} has ${sizeBytes} bytes` : undefined;
  }

  override begin(router: RouterPort): void {
    const send = (given: Outgoing): void => {
      const message = this.says(given);
      this.#replies?.sent(message);
      router.send(message);
    };
    super.begin({ send });
  }

  /** A hook that lets an injected bug replace this output. */
  protected says(message: Outgoing): Outgoing {
    return message;
  }

  override receive(...given: Parameters<Rsm['receive']>): ReturnType<Rsm['receive']> {
    const [inputs, turn, ports, events] = given;
    if (!this.isLeader) this.#replies?.checkNobodyWaits();
    const views: Uint8Array[] = [];
    const lent = inputs.map((input) => this.#lend(input, views));
    const rest = super.receive(lent, turn, ports, events);
    // What is kept of a message must have been copied.
    for (const view of views) view.fill(0xff);
    const committed = this.#raft?.committed ?? 0;
    for (const event of events) {
      if (event.type === 'propose' && this.isLeader && this.isCurrent) {
        const wrong = this.#stamps.proposed(event, this.replicated.lastApplied);
        if (wrong !== undefined) this.#replies?.fail('S46', wrong);
      }
      if (event.type !== 'readsRequested') continue;
      for (const waiter of event.waiters) this.#asked.set(waiter as object, committed);
    }
    return rest;
  }

  /** The judge hears of a message, and its bytes are there for this turn only. */
  #lend(input: Input, views: Uint8Array[]): Input {
    if (input.type !== 'message' || !IS_OF_SERVICE.test(input.envelope.kind)) return input;
    this.#replies?.came(input.envelope);
    const payload = input.envelope.payload.slice();
    views.push(payload);
    return { type: 'message', envelope: { ...input.envelope, payload } };
  }

  override admitted(effect: Parameters<Rsm['admitted']>[0]): void {
    this.#replies?.admitted(effect.waiters as readonly Caller[]);
    this.#stamps.admitted(effect.first + effect.waiters.length - 1);
    for (const offset of effect.waiters.keys()) {
      this.#neverEarly?.stamped(this.#logName, effect.first + offset, effect.term);
    }
    super.admitted(effect);
  }

  override apply(index: number, term: number, command: Uint8Array | null): void {
    const { name, incarnation } = this.context;
    this.#fold = foldEntry(this.#fold, index, command);
    this.#raft?.applied(name, incarnation, { index, term, command });
    this.#neverEarly?.committed(this.#logName, index, term);
    super.apply(index, term, command);
  }

  override restoreFrom(index: number, term: number, source: SnapshotSource): void {
    const { name, incarnation } = this.context;
    const [fold, state] = decode(source.read(0, source.sizeBytes)) as [number, Uint8Array];
    this.#fold = fold;
    super.restoreFrom(index, term, memorySource(state));
    this.#raft?.restored(name, incarnation, index, fold);
  }

  /** A read shows all that anybody had committed when the leader was asked for it (S16). */
  override readsConfirmed(waiters: readonly unknown[]): void {
    const { name } = this.context;
    const index = this.#raft?.of(name).snapshot?.context.commitIndex ?? 0;
    const floor = Math.max(0, ...waiters.map((it) => this.#asked.get(it as object) ?? 0));
    if (index < floor) {
      this.#raft?.fail('S16', `${name} reads at ${index}, ${floor} was committed before`);
    }
    this.#replies?.confirmed(waiters as readonly Caller[]);
    super.readsConfirmed(waiters);
  }

  override elected(term: number): void {
    this.isLeader = true;
    this.#stamps = new StampChecker();
    super.elected(term);
  }

  /** Whoever leaves office has told all who waited for it (L12). */
  override resigned(): void {
    this.isLeader = false;
    super.resigned();
    const { waiterCount } = this;
    if (waiterCount === 0) return;
    this.#raft?.fail('L12', `${this.context.name} left office, and ${waiterCount} still wait`);
  }

  /** Not before the log is long, or something that has gone must go from the disk (L11). */
  override takeSnapshot(): void {
    const { sizeBytes } = this.#log;
    if (sizeBytes <= this.#maxRaftState && this.replicated.machine.hasShrunk?.() !== true) {
      this.#replies?.fail('L11', `takes a snapshot for a log of ${sizeBytes} bytes`);
    }
    super.takeSnapshot();
  }

  override shutDown(): void {
    super.shutDown();
    this.#replies?.checkNobodyWaits();
  }

  /** Every time in which TTLs count here, by name. */
  protected times(): readonly (readonly [name: string, timeMicros: number])[] {
    return [[this.#logName, this.replicated.timeMicros]];
  }

  protected restored(index: number): void {
    this.#replies?.restored(index);
  }
}

/** What a slice of a restored snapshot, or of a long log, takes. */
const SLICE_MICROS = 300;

/** How a host in the simulator tells a replica that something has ended. */
export function completionsOf(context: SimPortContext): RsmHost['complete'] {
  return (port, event) => {
    if (port === 'slice') context.after(SLICE_MICROS, () => context.complete(port, event));
    else context.complete(port, event);
  };
}

/** Until the next chunks of a snapshot are taken. */
const CHUNK_MICROS = 2000;

/** How a host in the simulator has the state written: while it goes on changing. */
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
      // The first two at once: a state in one piece takes no time.
      if (pieces.length > 1 && pieces.length % atOnce === 0) break;
    }
    context.after(CHUNK_MICROS, next);
  };
  next();
}
