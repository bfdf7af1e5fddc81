/**
 * Reads and writes the parts of the WebAssembly binary format that metering needs: sections, types
 * and instructions (WebAssembly Core Specification 2.0, chapter 5).
 */

export const SECTION = { type: 1, import: 2, function: 3, global: 6, export: 7, code: 10 } as const;

export const OP = {
  unreachable: 0x00,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  br: 0x0c,
  return: 0x0f,
  call: 0x10,
  drop: 0x1a,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Const: 0x41,
  i32Eqz: 0x45,
  i32GreaterSigned: 0x4a,
  i32Add: 0x6a,
  i32Sub: 0x6b,
  i32And: 0x71,
} as const;

/** The codes of the `i32` value type and of the empty block type. */
export const I32 = 0x7f;
export const EMPTY = 0x40;

export interface Section {
  readonly id: number;
  readonly start: number;
  readonly end: number;
}

const HEADER_BYTES = 8;

const NO_IMMEDIATE = new Set([0x00, 0x01, 0x05, 0x0b, 0x0f, 0x1a, 0x1b]);
const ONE_IMMEDIATE = new Set([
  0x02, 0x03, 0x04, 0x0c, 0x0d, 0x10, 0x20, 0x21, 0x22, 0x23, 0x24, 0x3f, 0x40, 0x41, 0x42,
]);

export class ModuleReader {
  readonly bytes: Uint8Array;
  at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  byte(): number {
    return this.bytes[this.at++] as number;
  }

  /** Reads an unsigned LEB128 integer. */
  unsigned(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = this.byte();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  }

  skipInteger(): void {
    while (this.byte() >= 0x80);
  }

  /** Skips a length-prefixed byte vector or name. */
  skipBytes(): void {
    const length = this.unsigned();
    this.at += length;
  }

  sections(): readonly Section[] {
    const sections: Section[] = [];
    this.at = HEADER_BYTES;
    while (this.at < this.bytes.byteLength) {
      const id = this.byte();
      const length = this.unsigned();
      sections.push({ id, start: this.at, end: this.at + length });
      this.at += length;
    }
    return sections;
  }

  /** Skips the operands of an instruction. Throws on an unsupported instruction. */
  skipImmediates(op: number): void {
    if (NO_IMMEDIATE.has(op) || (op >= 0x45 && op <= 0xc4)) return;
    if (ONE_IMMEDIATE.has(op)) this.skipInteger();
    else if ((op >= 0x28 && op <= 0x3e) || op === 0x11) {
      this.skipInteger();
      this.skipInteger();
    } else if (op === 0x43) this.at += 4;
    else if (op === 0x44) this.at += 8;
    else if (op === 0x0e) {
      for (let left = this.unsigned() + 1; left > 0; left--) this.skipInteger();
    } else if (op === 0xfc) this.#skipExtended();
    else throw new Error(`unsupported WebAssembly instruction 0x${op.toString(16)}`);
  }

  #skipExtended(): void {
    const op = this.unsigned();
    if (op < 8) return;
    if (op === 10) this.at += 2;
    else if (op === 11) this.at += 1;
    else throw new Error(`unsupported WebAssembly instruction 0xfc ${op}`);
  }
}

/** Encodes an unsigned LEB128 integer. */
export function unsigned(value: number): number[] {
  const bytes: number[] = [];
  let left = value;
  while (left >= 0x80) {
    bytes.push((left % 0x80) + 0x80);
    left = Math.floor(left / 0x80);
  }
  return [...bytes, left];
}

/** Encodes a non-negative integer as signed LEB128. The last byte's sign bit must be clear. */
export function signed(value: number): number[] {
  const bytes = unsigned(value);
  const last = bytes.length - 1;
  if ((bytes[last] as number) < 0x40) return bytes;
  return [...bytes.slice(0, last), (bytes[last] as number) | 0x80, 0];
}

export function name(text: string): number[] {
  return [...unsigned(text.length), ...Array.from(text, (letter) => letter.charCodeAt(0))];
}

export function vector(items: readonly (readonly number[])[]): number[] {
  return [...unsigned(items.length), ...items.flat()];
}

export function section(id: number, content: readonly number[]): number[] {
  return [id, ...unsigned(content.length), ...content];
}
