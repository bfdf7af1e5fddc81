/** A state machine for fuzzers. It reports its inputs, and its state is a hash of them. */
import { ByteReader, ByteWriter, concatenate } from '../../../../../../actors/codec/bytes.js';
import type { Input, Outgoing } from '../../../../../../actors/ports.js';
import { Replicated } from '../../../../../../actors/rsm/replicated.js';
import { Sessions } from '../../../../../../actors/rsm/sessions.js';
import type {
  ApplyContext,
  ReadContext,
  StateMachine,
} from '../../../../../../actors/rsm/state-machine.js';
import { Broken, SECOND, sumOf } from '../../fuzzer.js';

/** The first byte of a query that depends on what is due, and of whatever makes a probe throw. */
export const TIMED = 254;
export const FATAL = 255;
export class Fatal extends Error {}

const HEAD_BYTES = 24;

export class Probe implements StateMachine {
  fold = 0;
  /** When something ends in it; 0: nothing does. */
  due = 0;
  shiftedMicros = 0;
  isShrunk = false;
  /** Snapshots in pieces that were neither read to their end nor given up. */
  openCount = 0;
  /** Pieces that were given back to it. */
  reusedCount = 0;
  readonly calls: (readonly [call: string, context: ApplyContext | ReadContext])[] = [];
  readonly #pieces: readonly number[];

  /** The sizes of further pieces of its snapshots; without any a snapshot is whole. */
  constructor(pieces: readonly number[] = []) {
    this.#pieces = pieces;
  }

  /** The result is the beginning of the command. */
  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    if (command[0] === FATAL) throw new Fatal();
    this.#note('apply', context, command.length + (command[0] ?? 0));
    return command.slice(0, 100);
  }

  advance(context: ApplyContext): void {
    this.#note('advance', context, 0);
  }

  read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    if (query[0] === FATAL) throw new Fatal();
    this.calls.push(['read', { ...context }]);
    return query[0] === TIMED && this.isDueAt(context.nowMicros) ? undefined : query;
  }

  isDueAt(micros: number): boolean {
    return this.due > 0 && this.due <= micros;
  }

  dueMicros(offsetMicros: number): number | undefined {
    if (offsetMicros !== this.shiftedMicros) throw new Broken('it is told a wrong offset');
    return this.due || undefined;
  }

  clockSet(byMicros: number): void {
    if (byMicros === 0) throw new Broken('it is told of a clock that nobody has set');
    this.shiftedMicros += byMicros;
  }

  readonly hasShrunk = () => this.isShrunk;
  readonly memoryUse = () => ({ keys: 1, heapBytes: 10, bufferBytes: 100 });

  snapshot(): Uint8Array | Iterable<Uint8Array> {
    const head = new ByteWriter(HEAD_BYTES).number(this.fold).number(this.due);
    const left = [head.number(this.shiftedMicros).finish()];
    if (this.#pieces.length === 0) return left[0] as Uint8Array;
    left.push(...this.#pieces.map((size) => new Uint8Array(size)));
    let open = 1;
    this.openCount++;
    const end = () => {
      this.openCount -= open;
      open = 0;
      return { done: true, value: undefined } as const;
    };
    const next = (free?: unknown) => {
      if (free !== undefined) this.reusedCount++;
      const value = left.shift();
      return value === undefined ? end() : { value };
    };
    return { [Symbol.iterator]: () => ({ next, return: end }) };
  }

  restore(bytes: Uint8Array): void {
    if (bytes.length !== HEAD_BYTES + sumOf(this.#pieces)) {
      throw new Broken(`it restores ${bytes.length} bytes that are no snapshot`);
    }
    const reader = new ByteReader(bytes);
    [this.fold, this.due, this.shiftedMicros] = [reader.number(), reader.number(), reader.number()];
  }

  #note(call: string, context: ApplyContext, what: number): void {
    this.calls.push([call, { ...context }]);
    this.fold = Math.imul(this.fold ^ what, 31) ^ (context.index + context.timeMicros);
    this.fold ^= context.offsetMicros ?? 0;
    if (this.isDueAt(context.timeMicros)) this.due = 0;
  }
}

export function probed(pieces?: readonly number[]): Replicated {
  return new Replicated(new Probe(pieces), new Sessions(3600 * SECOND));
}

export function probeOf({ machine }: Replicated): Probe {
  return machine as Probe;
}

/** What two that have executed the same have in common. */
export function stateOf(content: Replicated) {
  const { timeMicros, offsetMicros } = content;
  return { timeMicros, offsetMicros, fold: probeOf(content).fold };
}

export function joined(bytes: Uint8Array | Iterable<Uint8Array>): Uint8Array {
  return bytes instanceof Uint8Array ? bytes : concatenate([...bytes]);
}

export function messageOf(
  from: string,
  kind: Outgoing['kind'],
  correlation: number,
  payload: Uint8Array,
): Input {
  const rpc = kind === 'rsmResult' ? 'reply' : 'request';
  const envelope = { from, to: 'part', kind, rpc, correlation, incarnation: 1, payload } as const;
  return { type: 'message', envelope };
}
