/**
 * Instruments a WebAssembly module to limit its execution. Every function call and loop iteration
 * consumes one step from a budget that the host sets, and recursive functions count their depth.
 * When either limit is reached the module traps, which code inside it cannot catch.
 *
 * Lua's debug hooks are not enough, because they do not run inside library functions, and a single
 * pattern match can take arbitrarily long. Both counters are WebAssembly globals that scripts
 * cannot access. About every million steps, the module also calls the host (`PROGRESS`).
 */
import { concatenate } from '../../../../actors/codec/bytes.js';
import {
  EMPTY,
  I32,
  ModuleReader,
  name,
  OP,
  SECTION,
  type Section,
  signed,
  unsigned,
} from './module-bytes.js';

/** The export names of the two counters. */
const STEPS = 'steps';
const DEPTH = 'depth';
/**
 * The import that reports progress. A new import would renumber all functions, so this is an
 * existing one that has no effect: it asks for more heap, which the host always refuses.
 */
const PROGRESS = 'emscripten_resize_heap';
const PROGRESS_MASK = 2 ** 20 - 1;

/** A position in a function where instructions are inserted. */
interface Mark {
  readonly at: number;
  /** Set for a `return`: the number of open blocks. It is rewritten to a branch to the epilogue. */
  readonly returnsFrom?: number;
}

interface FunctionBody {
  /** The offsets of the local declarations, of the first instruction, and of the end. */
  readonly start: number;
  readonly code: number;
  readonly end: number;
  readonly marks: readonly Mark[];
  /** The functions that this function calls directly. */
  readonly calls: ReadonlySet<number>;
  /** The result type, or `EMPTY`. */
  readonly result: number;
}

/** Returns the instrumented module, which exports the two counters. */
export function metered(module: Uint8Array, depthMax: number): Uint8Array {
  const reader = new ModuleReader(module);
  const sections = reader.sections();
  const find = (id: number): Section => {
    const found = sections.find((it) => it.id === id);
    if (found === undefined) throw new Error(`the module has no section ${id}`);
    return found;
  };
  const results = resultsOf(reader, find(SECTION.type));
  const imports = importsOf(reader, find(SECTION.import));
  const types = typesOf(reader, find(SECTION.function));
  const bodies = bodiesOf(reader, find(SECTION.code), imports.length, (at) => {
    return results[types[at] as number] as number;
  });
  reader.at = find(SECTION.global).start;
  const globalCount = reader.unsigned();
  const progress = imports.indexOf(PROGRESS);
  if (progress < 0) throw new Error(`the module does not import ${PROGRESS}`);
  const meter = new Meter(module, { steps: globalCount, depthMax, progress });
  const changed = new Map<number, readonly Uint8Array[]>([
    [SECTION.global, appended(reader, find(SECTION.global), [GLOBAL, GLOBAL])],
    [
      SECTION.export,
      appended(reader, find(SECTION.export), [
        [...name(STEPS), EXPORTED_GLOBAL, ...unsigned(globalCount)],
        [...name(DEPTH), EXPORTED_GLOBAL, ...unsigned(globalCount + 1)],
      ]),
    ],
    [SECTION.code, meter.functions(bodies)],
  ]);
  const parts = [module.subarray(0, 8)];
  for (const { id, start, end } of sections) {
    const content = changed.get(id) ?? [module.subarray(start, end)];
    parts.push(Uint8Array.of(id, ...unsigned(sizeOf(content))), ...content);
  }
  return concatenate(parts);
}

/** A mutable i32 global with the initial value 0. */
const GLOBAL = [I32, 1, OP.i32Const, 0, OP.end];
const EXPORTED_GLOBAL = 3;

function sizeOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { byteLength }) => sum + byteLength, 0);
}

/** Returns the contents of a vector section with `items` appended. */
function appended(
  reader: ModuleReader,
  { start, end }: Section,
  items: readonly (readonly number[])[],
): readonly Uint8Array[] {
  reader.at = start;
  const count = reader.unsigned() + items.length;
  return [
    Uint8Array.from(unsigned(count)),
    reader.bytes.subarray(reader.at, end),
    Uint8Array.from(items.flat()),
  ];
}

/** Returns the result type of each function type. */
function resultsOf(reader: ModuleReader, { start }: Section): readonly number[] {
  reader.at = start;
  return Array.from({ length: reader.unsigned() }, () => {
    reader.byte();
    reader.skipBytes();
    const count = reader.unsigned();
    const result = count === 0 ? EMPTY : (reader.bytes[reader.at] as number);
    reader.at += count;
    return result;
  });
}

/** Names the imports. All must be functions, which take the first function indices. */
function importsOf(reader: ModuleReader, { start }: Section): readonly string[] {
  reader.at = start;
  return Array.from({ length: reader.unsigned() }, () => {
    reader.skipBytes();
    const length = reader.unsigned();
    const imported = String.fromCharCode(...reader.bytes.subarray(reader.at, reader.at + length));
    reader.at += length;
    if (reader.byte() !== 0) throw new Error('the module imports something other than functions');
    reader.skipInteger();
    return imported;
  });
}

function typesOf(reader: ModuleReader, { start }: Section): readonly number[] {
  reader.at = start;
  return Array.from({ length: reader.unsigned() }, () => reader.unsigned());
}

function bodiesOf(
  reader: ModuleReader,
  { start }: Section,
  importCount: number,
  resultOf: (at: number) => number,
): readonly FunctionBody[] {
  reader.at = start;
  return Array.from({ length: reader.unsigned() }, (_, at) => {
    const length = reader.unsigned();
    return bodyOf(reader, reader.at + length, importCount, resultOf(at));
  });
}

function bodyOf(
  reader: ModuleReader,
  end: number,
  importCount: number,
  result: number,
): FunctionBody {
  const start = reader.at;
  for (let left = reader.unsigned(); left > 0; left--) {
    reader.skipInteger();
    reader.byte();
  }
  const code = reader.at;
  const marks: Mark[] = [];
  const calls = new Set<number>();
  let openBlocks = 0;
  while (reader.at < end) {
    const at = reader.at;
    const op = reader.byte();
    if (op === OP.call) calls.add(reader.unsigned() - importCount);
    else reader.skipImmediates(op);
    if (op === OP.block || op === OP.loop || op === OP.if) openBlocks++;
    else if (op === OP.end) openBlocks--;
    if (op === OP.loop) marks.push({ at: reader.at });
    else if (op === OP.return) marks.push({ at, returnsFrom: openBlocks });
  }
  return { start, code, end, marks, calls, result };
}

/** Returns true if the function can reach itself through direct calls. */
function isRecursive(bodies: readonly FunctionBody[], start: number): boolean {
  const seen = new Set<number>();
  const open = [start];
  for (let at = open.pop(); at !== undefined; at = open.pop()) {
    for (const called of bodies[at]?.calls ?? []) {
      if (called === start) return true;
      if (called >= 0 && !seen.has(called)) {
        seen.add(called);
        open.push(called);
      }
    }
  }
  return false;
}

class Meter {
  readonly #module: Uint8Array;
  readonly #step: Uint8Array;
  readonly #enter: readonly number[];
  readonly #leave: Uint8Array;

  constructor(
    module: Uint8Array,
    options: Readonly<Record<'steps' | 'depthMax' | 'progress', number>>,
  ) {
    this.#module = module;
    const steps = unsigned(options.steps);
    const depth = unsigned(options.steps + 1);
    const trap = [OP.if, EMPTY, OP.unreachable, OP.end];
    const add = (global: readonly number[], op: number): readonly number[] => {
      return [OP.globalGet, ...global, OP.i32Const, 1, op, OP.globalSet, ...global];
    };
    this.#step = Uint8Array.of(
      ...[OP.globalGet, ...steps, OP.i32Const, ...signed(PROGRESS_MASK), OP.i32And, OP.i32Eqz],
      ...[OP.if, EMPTY, OP.globalGet, ...steps, OP.i32Eqz, ...trap],
      ...[OP.i32Const, 0, OP.call, ...unsigned(options.progress), OP.drop, OP.end],
      ...add(steps, OP.i32Sub),
    );
    this.#enter = [
      ...add(depth, OP.i32Add),
      ...[OP.globalGet, ...depth, OP.i32Const, ...signed(options.depthMax)],
      ...[OP.i32GreaterSigned, ...trap],
    ];
    this.#leave = Uint8Array.of(...add(depth, OP.i32Sub), OP.end);
  }

  functions(bodies: readonly FunctionBody[]): readonly Uint8Array[] {
    const parts: Uint8Array[] = [Uint8Array.from(unsigned(bodies.length))];
    for (const [at, body] of bodies.entries()) {
      const changed = this.#changed(body, isRecursive(bodies, at));
      parts.push(Uint8Array.from(unsigned(sizeOf(changed))), ...changed);
    }
    return parts;
  }

  /** Instruments a function. To count depth, the body is wrapped in a block that `return` exits. */
  #changed(body: FunctionBody, isCounted: boolean): readonly Uint8Array[] {
    const module = this.#module;
    const parts: Uint8Array[] = [module.subarray(body.start, body.code), this.#step];
    if (isCounted) parts.push(Uint8Array.of(...this.#enter, OP.block, body.result));
    let from = body.code;
    for (const { at, returnsFrom } of body.marks) {
      if (returnsFrom === undefined) {
        parts.push(module.subarray(from, at), this.#step);
        from = at;
      } else if (isCounted) {
        parts.push(module.subarray(from, at), Uint8Array.of(OP.br, ...unsigned(returnsFrom)));
        from = at + 1;
      }
    }
    parts.push(module.subarray(from, body.end));
    if (isCounted) parts.push(this.#leave);
    return parts;
  }
}
