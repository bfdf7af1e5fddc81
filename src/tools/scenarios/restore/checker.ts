/**
 * S54: a replica that is restored from a snapshot behaves like the one that wrote it.
 *
 * Equal snapshots do not prove that, because a field that the writer omits is missing from all of
 * them. This checker applies a group's log to a state of its own, the original, which is never
 * restored. It works in rounds:
 *
 * 1. The original starts a snapshot, and writes its chunks between the following entries.
 * 2. The original executes retries of old entries, new entries and recent queries.
 * 3. A twin restores the snapshot and executes the same. Every outcome must be equal.
 *
 * Neither state is part of the cluster, so the checker does not affect the run.
 */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { concatenate } from '../../../../actors/codec/bytes.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import type { Sessions } from '../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import {
  type CommandBatch,
  encodeCommand,
  encodeCommands,
  readEntry,
  stamp,
} from '../../../../actors/rsm/wire.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { messageOf } from '../../../runtime/support/errors.js';
import type { Simulation } from '../../sim/simulation.js';

/** A kind of replicated state. */
export interface RestoreSubject<M extends StateMachine = StateMachine> {
  /** Creates an empty state machine. It passes the notifications that it sends to `notify`. */
  machine(notify: (notification: unknown) => void): M;
  sessions(): Sessions;
  /** Returns what the replica's host reads from the machine directly, as plain data by name. */
  inspect?(machine: M): Readonly<Record<string, unknown>>;
  /** Whether the answer to a query depends only on replicated state; default: true. */
  isReplicated?(query: Uint8Array): boolean;
  /** Set if `dueMicros` may be too early between a restore and the next entry. */
  readonly mayBeDueEarly?: boolean;
}

/** The numbers of entries in a round. A long round finds omissions that matter much later. */
const ROUND_ENTRIES = [4, 8, 16, 32, 64] as const;
/** A round has one more entry for this many bytes of state, which limits the cost per entry. */
const STATE_BYTES_PER_ENTRY = 400;
/** The numbers of batches and queries that are kept. The oldest are dropped first. */
const BATCHES_MAX = 256;
const QUERIES_MAX = 12;
/** A round retries this many of the latest batches, and as many older ones. */
const RETRIES = 3;
/** A violation shows this many characters on each side of the first difference. */
const EXCERPT_LENGTH = 20;

/** The values that a step has produced, by name. */
type StepOutcome = Readonly<Record<string, unknown>>;

interface RecordedStep {
  readonly text: string;
  readonly run: (state: Replicated) => StepOutcome;
  readonly expected: StepOutcome;
}

interface Round {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly writer: SnapshotWriter;
  readonly steps: RecordedStep[];
}

export class RestoreChecker {
  readonly #sim: Simulation;
  readonly #name: string;
  readonly #subject: RestoreSubject;
  readonly #random: Prng;
  readonly #original: Replicated;
  /** The twins of the last two rounds, oldest first. */
  readonly #twins: Replicated[] = [];
  readonly #batches: { readonly index: number; readonly entry: Uint8Array }[] = [];
  readonly #queries: Uint8Array[] = [];
  readonly #notifications: unknown[] = [];
  /** Replies are acknowledged this many at a time, as if a client had that many in flight. */
  readonly #repliesPerAck: number;
  #round: Round | undefined;
  #stateBytes = 0;

  /** `name` identifies the group in messages, and must be unique in the run. */
  constructor(sim: Simulation, name: string, subject: RestoreSubject) {
    this.#sim = sim;
    this.#name = name;
    this.#subject = subject;
    this.#random = sim.stream(`restore.${name}`);
    this.#repliesPerAck = this.#random.pick([1, 16, 100]);
    this.#original = this.#create();
  }

  /** Follows the entries and the queries of a replica. Call it for each incarnation. */
  watch(replica: Replicated): void {
    const { machine } = replica;
    const apply = replica.apply.bind(replica);
    const read = machine.read.bind(machine);
    replica.apply = (index, entry, ...rest) => {
      const answer = apply(index, entry, ...rest);
      if (index === this.#original.lastApplied + 1) this.#apply(index, entry?.slice() ?? null);
      return answer;
    };
    machine.read = (query, context) => {
      this.addQuery(query);
      return read(query, context);
    };
  }

  /** Appends a command to the log of a state that has no replicas to watch. */
  execute(command: Uint8Array, timeMicros: number): void {
    const entry = encodeCommand([command]);
    stamp(entry, 0, timeMicros);
    this.#apply(this.#original.lastApplied + 1, entry);
  }

  addQuery(query: Uint8Array): void {
    if (this.#subject.isReplicated?.(query) === false) return;
    if (this.#queries.push(query.slice()) > QUERIES_MAX) this.#queries.shift();
  }

  /** Answers a query from the original. */
  read(query: Uint8Array): Uint8Array | undefined {
    return answerOf(this.#original, query);
  }

  #create(): Replicated {
    const machine = this.#subject.machine((it) => this.#notifications.push(it));
    return new Replicated(machine, this.#subject.sessions());
  }

  #apply(index: number, given: Uint8Array | null): void {
    const batch = given && batchIn(given);
    const entry = batch?.session ? withLateAck(batch, this.#repliesPerAck) : given;
    const round = this.#round ?? this.#beginRound();
    this.#recordEntry(`entry ${index}`, index, entry);
    if (batch && entry && this.#batches.push({ index, entry }) > BATCHES_MAX) this.#batches.shift();
    round.writer.write(this.#random.below(4));
    if (index === round.lastIndex) this.#endRound(round);
  }

  #beginRound(): Round {
    const random = this.#random;
    const firstIndex = this.#original.lastApplied;
    const usual = random.pick(ROUND_ENTRIES) + Math.floor(this.#stateBytes / STATE_BYTES_PER_ENTRY);
    // Early rounds are shorter, so that a short log has several.
    const lastIndex = firstIndex + Math.min(usual, 2 + (firstIndex >> 1));
    this.#round = { firstIndex, lastIndex, writer: new SnapshotWriter(this.#original), steps: [] };
    if (this.#subject.mayBeDueEarly !== true) {
      this.#record('the restore', (state) => ({ 'due time': dueOf(state) }));
    }
    this.#recordReads('the restore');
    const batches = this.#batches;
    const retries = batches.slice(-RETRIES).flatMap((it) => [it, random.pick(batches)]);
    for (const it of retries)
      this.#recordEntry(`a retry of entry ${it.index}`, firstIndex, it.entry);
    return this.#round;
  }

  #endRound({ firstIndex, lastIndex, writer, steps }: Round): void {
    const snapshot = writer.finish();
    this.#recordReads(`entry ${lastIndex}`);
    this.#record(`entry ${lastIndex}`, (state) => ({
      snapshot: new SnapshotWriter(state).finish(),
    }));
    this.#round = undefined;
    this.#stateBytes = snapshot.length;
    this.#sim.sometimes('restore: a twin was compared');
    let problem: string | undefined;
    try {
      const twin = this.#restore(firstIndex, snapshot);
      for (const step of steps) problem ??= differenceIn(step, step.run(twin));
    } catch (error) {
      problem = `it threw '${messageOf(error)}'`;
    }
    if (problem === undefined || this.#sim.violations.length > 0) return;
    const twin = `a copy of ${this.#name} was restored from the snapshot at entry ${firstIndex}`;
    this.#sim.violate('restore.S54', `${twin}, and ${problem}`);
  }

  /** Restores into an empty or an outdated state, at once or in pieces of random sizes. */
  #restore(index: number, snapshot: Uint8Array): Replicated {
    const random = this.#random;
    // The latest twin already has the snapshot's state, and would hide an omission.
    const outdated = this.#twins.length > 1 ? this.#twins.shift() : undefined;
    const twin = outdated !== undefined && random.bernoulli(1, 2) ? outdated : this.#create();
    this.#twins.push(twin);
    // A newer snapshot can interrupt a restore.
    if (random.bernoulli(1, 8)) {
      twin.beginRestore(index).take(snapshot.slice(0, random.below(snapshot.length)));
    }
    if (random.bernoulli(1, 2)) twin.restore(index, snapshot);
    else {
      const sink = twin.beginRestore(index);
      for (let start = 0, end = 0; start < snapshot.length; start = end) {
        end += random.uniform(1, snapshot.length >> 1);
        sink.take(snapshot.subarray(start, end));
      }
      sink.end();
    }
    // Expose any view of the snapshot that the twin has kept without copying it.
    snapshot.fill(0xff);
    return twin;
  }

  #record(text: string, run: RecordedStep['run']): void {
    this.#round?.steps.push({ text, run, expected: run(this.#original) });
  }

  #recordEntry(text: string, index: number, entry: Uint8Array | null): void {
    this.#record(text, (state) => ({
      reply: state.apply(index, entry, true)?.slice(),
      notifications: JSON.stringify(this.#notifications.splice(0)),
      'session count': state.sessionCount,
      'due time': dueOf(state),
    }));
  }

  #recordReads(text: string): void {
    this.#record(text, ({ machine, timeMicros, offsetMicros, lagMicros }) => {
      const inspected = Object.entries(this.#subject.inspect?.(machine) ?? {});
      return {
        'log time': timeMicros,
        'clock offset': offsetMicros,
        'clock lag': lagMicros,
        'key count': machine.memoryUse?.().keys,
        'version floor': machine.versionFloor,
        ...Object.fromEntries(inspected.map(([name, it]) => [name, JSON.stringify(it)])),
      };
    });
    for (const query of this.#queries) {
      this.#record(text, (state) => ({ 'read result': answerOf(state, query) }));
    }
  }
}

/** Collects the chunks of a snapshot. Like the real writer, it hands each chunk back for reuse. */
class SnapshotWriter {
  readonly #chunks: Iterator<Uint8Array, unknown, Uint8Array | undefined>;
  readonly #written: Uint8Array[] = [];
  #used: Uint8Array | undefined;

  constructor(state: Replicated) {
    const snapshot = state.snapshot();
    this.#chunks = (snapshot instanceof Uint8Array ? [snapshot] : snapshot)[Symbol.iterator]();
  }

  write(chunks: number): void {
    for (let left = chunks; left > 0; left--) {
      const next = this.#chunks.next(this.#used);
      if (next.done === true) return;
      this.#used = next.value;
      this.#written.push(next.value.slice());
    }
  }

  finish(): Uint8Array {
    this.write(Infinity);
    return concatenate(this.#written);
  }
}

function dueOf({ machine, offsetMicros }: Replicated): number | undefined {
  return machine.dueMicros?.(offsetMicros);
}

function answerOf(state: Replicated, query: Uint8Array): Uint8Array | undefined {
  const { machine, lastApplied: index, timeMicros, offsetMicros } = state;
  return machine.read(query, { index, timeMicros, nowMicros: timeMicros, offsetMicros })?.slice();
}

interface StampedBatch extends CommandBatch {
  readonly timeMicros: number;
}

/** Decodes an entry. Returns undefined unless it is a plain batch of commands. */
function batchIn(entry: Uint8Array): StampedBatch | undefined {
  const commands: [number, Uint8Array][] = [];
  const batch = { timeMicros: 0, session: 0, first: 0, commands };
  let isMarked = false;
  readEntry(entry, {
    begin: (timeMicros) => {
      batch.timeMicros = timeMicros;
    },
    clock: () => {},
    wallRelation: () => {},
    open: () => {},
    shortage: () => {
      isMarked = true;
    },
    batch: (session, first) => {
      batch.session = session;
      batch.first = first;
      return !isMarked;
    },
    command: (sequence, command) => commands.push([sequence, command]),
  });
  return commands.length > 0 ? batch : undefined;
}

/** Encodes the batch with an older acknowledgement, so that its session keeps more replies. */
function withLateAck(batch: StampedBatch, repliesPerAck: number): Uint8Array {
  const first = batch.first - (batch.first % repliesPerAck);
  const entry = encodeCommands({ ...batch, first }).slice();
  stamp(entry, 0, batch.timeMicros);
  return entry;
}

function differenceIn({ text, expected }: RecordedStep, actual: StepOutcome): string | undefined {
  const name = Object.keys(expected).find((it) => !isEqual(actual[it], expected[it]));
  if (name === undefined) return undefined;
  const got = textOf(actual[name]);
  const wanted = textOf(expected[name]);
  let at = 0;
  while (at < got.length && got[at] === wanted[at]) at++;
  return `after ${text} it had the ${name} ${excerpt(got, at)} instead of ${excerpt(wanted, at)}`;
}

function isEqual(a: unknown, b: unknown): boolean {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return a === b;
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return at === a.length && at === b.length;
}

function textOf(value: unknown): string {
  return value instanceof Uint8Array ? encodeURI(stringOf(value)) : String(value);
}

function excerpt(text: string, at: number): string {
  const start = Math.max(0, at - EXCERPT_LENGTH);
  const end = at + EXCERPT_LENGTH;
  return `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`;
}
