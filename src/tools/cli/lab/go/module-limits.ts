/** Adds limits to the module that Go has built. They do not change a run within them. */
import {
  EMPTY,
  ModuleReader,
  OP,
  SECTION,
  section,
  unsigned,
} from '../../../../services/redis/lua/module-bytes.js';
import { JUMPS_ADDRESS } from '../../../labs/go/go-module.js';

const MEMORY_SECTION = 5;
/** A server may allocate 128 MB, in WebAssembly's pages of 64 KB. */
const HEAP_PAGES = 2048;

/** These instructions have an alignment of 4 bytes and an offset. */
const LOAD_JUMPS = [OP.i32Const, 0, 0x28, 2, JUMPS_ADDRESS];
const STORE_JUMPS = [0x36, 2, JUMPS_ADDRESS];
const COUNT_JUMP = Uint8Array.of(
  ...[OP.i32Const, 0, ...LOAD_JUMPS, OP.i32Const, 1, OP.i32Sub, ...STORE_JUMPS],
  ...[...LOAD_JUMPS, OP.i32Eqz, OP.if, EMPTY, OP.unreachable, OP.end],
);

/**
 * Go's linker sets no limit. With one, a loop that allocates without end stops with Go's own
 * traceback, before it has taken 4 GB.
 */
export function withMemoryLimit(module: Buffer): Buffer {
  const reader = new ModuleReader(module);
  const sections = reader.sections();
  const at = sections.findIndex(({ id }) => id === MEMORY_SECTION);
  const [previous, memory] = [sections[at - 1], sections[at]];
  if (previous === undefined || memory === undefined) return module;
  // The section has the number of memories, a flag for a maximum, and the initial size.
  reader.at = memory.start + 2;
  const pages = reader.unsigned();
  const limits = [1, 1, ...unsigned(pages), ...unsigned(pages + HEAP_PAGES)];
  const replacement = Uint8Array.from(section(MEMORY_SECTION, limits));
  return Buffer.concat([
    module.subarray(0, previous.end),
    replacement,
    module.subarray(memory.end),
  ]);
}

/**
 * Makes each loop count down at `JUMPS_ADDRESS`, and trap at zero. A page needs this, because no
 * other thread can stop its main thread. The command avoids the cost, and uses `busy-loop.ts`.
 */
export function withJumpLimit(module: Buffer): Buffer {
  const reader = new ModuleReader(module);
  const sections = reader.sections();
  const at = sections.findIndex(({ id }) => id === SECTION.code);
  const [previous, code] = [sections[at - 1], sections[at]];
  if (previous === undefined || code === undefined) return module;
  reader.at = code.start;
  const count = reader.unsigned();
  const bodies = Array.from({ length: count }, () => sized(countedBody(reader)));
  return Buffer.concat([
    module.subarray(0, previous.end),
    Uint8Array.of(SECTION.code),
    sized([Uint8Array.from(unsigned(count)), ...bodies]),
    module.subarray(code.end),
  ]);
}

function countedBody(reader: ModuleReader): Uint8Array[] {
  const end = reader.unsigned() + reader.at;
  const parts: Uint8Array[] = [];
  let from = reader.at;
  // Each group of local variables has a count and a type.
  for (let left = 2 * reader.unsigned(); left > 0; left--) reader.skipInteger();
  while (reader.at < end) {
    const op = reader.byte();
    reader.skipImmediates(op);
    if (op !== OP.loop) continue;
    parts.push(reader.bytes.subarray(from, reader.at), COUNT_JUMP);
    from = reader.at;
  }
  return [...parts, reader.bytes.subarray(from, end)];
}

function sized(parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([Uint8Array.from(unsigned(content.length)), content]);
}
