/**
 * Text as people's files have it: with a mark of the byte order, as UTF-16, compressed, in
 * a legacy encoding. A file that says what it is is read as that; what cannot be told is refused
 * with its name, unless the caller names an encoding. Nothing is guessed.
 */
import { isUtf8 } from 'node:buffer';
import { detectCompression } from './compression.js';
import { ConclaveError } from './errors.js';

/** So much of a file's beginning tells what it is. */
export const HEAD_BYTES = 8192;

/** The message says what the bytes are instead, beginning with `it is`. */
export class NotTextError extends Error {}

/** The file is in a compression format that cannot be decoded here. No encoding can read it. */
export class CompressedError extends NotTextError {}

/** A compressed file may contain another one, up to this depth. */
export const COMPRESSION_LAYERS_MAX = 4;

export interface DetectedEncoding {
  /** Canonical, as `TextDecoder` has it. */
  readonly encoding: string;
  /** Length of the mark at the beginning, which is no part of the text. */
  readonly bomBytes: number;
}

/** Byte order marks (WHATWG Encoding, "BOM sniff"), in hexadecimal. */
const BYTE_ORDER_MARKS = [
  ['efbbbf', 'utf-8'],
  ['fffe', 'utf-16le'],
  ['feff', 'utf-16be'],
] as const;

/** Compression formats by their first bytes in hexadecimal, with the command to decompress each. */
const COMPRESSED: readonly (readonly [RegExp, format: string, command: string])[] = [
  [/^1f8b/, 'gzip, in too many layers', 'gunzip'],
  [/^(28b52ffd|5.2a4d18)/, 'zstd, which needs Node.js 22.15 or later', 'zstd -d'],
  [/^425a683[1-9](314159265359|177245385090)/, 'bzip2', 'bunzip2'],
  [/^fd377a585a00/, 'xz', 'unxz'],
  [/^(04224d18|02214c18)/, 'lz4', 'unlz4'],
  [/^4c5a495001/, 'lzip', 'lzip -d'],
  [/^894c5a4f000d0a1a0a/, 'lzop', 'lzop -d'],
  [/^1f9d/, 'compress', 'uncompress'],
  [/^377abcaf271c/, '7-Zip', '7z x'],
  [/^504b0(304|506)/, 'ZIP, as .docx and .xlsx files are', 'unzip, or export it as text'],
];

/** What is no text, by the first bytes in hexadecimal, and what to do. */
const UNSUPPORTED_FORMATS: readonly (readonly [RegExp, string])[] = [
  [/^(fffe0000|0000feff)/, 'UTF-32: save it as UTF-8'],
  [/^255044462d/, 'a PDF: save it as text'],
];
const MAGIC_BYTES_MAX = 10;

/**
 * How the text is encoded that begins with `head`: by its mark, else as the caller has `named` it,
 * else UTF-8. Throws NotTextError for what is no text, if the caller has named nothing.
 */
export function detectEncoding(head: Uint8Array, named?: string): DetectedEncoding {
  const magic = Buffer.from(head.subarray(0, MAGIC_BYTES_MAX)).toString('hex');
  const [, format, command] = COMPRESSED.find(([pattern]) => pattern.test(magic)) ?? [];
  if (format !== undefined) {
    throw new CompressedError(`it is compressed with ${format}: decompress it with ${command}`);
  }
  const other = UNSUPPORTED_FORMATS.find(([pattern]) => pattern.test(magic));
  if (other === undefined) {
    const mark = BYTE_ORDER_MARKS.find(([bytes]) => magic.startsWith(bytes));
    if (mark !== undefined) return { encoding: mark[1], bomBytes: mark[0].length / 2 };
  }
  if (named !== undefined) return { encoding: named, bomBytes: 0 };
  if (other !== undefined) throw new NotTextError(`it is ${other[1]}`);
  if (head.includes(0)) throw new NotTextError(`it is ${describeNulBytes(head)}`);
  return { encoding: 'utf-8', bomBytes: 0 };
}

/**
 * Text has no zero bytes, but those of UTF-16: the high byte of each letter of Latin-1. A few tell
 * no order, since some signs have a low byte of zero, such as the space of Japanese.
 */
function describeNulBytes(head: Uint8Array): string {
  let first = 0;
  let second = 0;
  for (let at = 0; at < head.length; at += 2) {
    if (head[at] === 0 && head[at + 1] === 0) return 'binary and no text';
    if (head[at] === 0) first++;
    if (head[at + 1] === 0) second++;
  }
  const most = head.length / 4;
  const order = second > most ? 'utf-16le' : first > most ? 'utf-16be' : 'UTF-16';
  return `binary, or ${order} without a mark of the byte order: then save it as UTF-8`;
}

/** The canonical name. Throws `USAGE` for what `TextDecoder` does not know. */
export function requireEncoding(name: string): string {
  try {
    return new TextDecoder(name, { fatal: true }).encoding;
  } catch (cause) {
    const message =
      `there is no encoding '${name}': use a name that TextDecoder knows, such as windows-1252, ` +
      'shift_jis or utf-16le';
    throw new ConclaveError('USAGE', message, { cause });
  }
}

/** Throws at what the encoding has not. A character may be cut by the end of a piece. */
export interface Decoder {
  decode(piece: Uint8Array): string;
  end(): string;
}

/** What windows-1252 has in the place of the control characters from 0x80 to 0x9f. */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ';

/** `encoding` is canonical. */
export function decoderOf(encoding: string): Decoder {
  if (encoding === 'windows-1252') {
    // The decoder of some versions of Node.js takes it for Latin-1, which has no '€'.
    const signOf = (control: string) => WINDOWS_1252[control.charCodeAt(0) - 0x80] as string;
    const decode = (piece: Uint8Array) => {
      const latin = Buffer.from(piece.buffer, piece.byteOffset, piece.length).toString('latin1');
      return latin.replace(/[\u0080-\u009f]/g, signOf);
    };
    return { decode, end: () => '' };
  }
  const decoder = new TextDecoder(encoding, { fatal: true });
  return {
    decode: (piece) => decoder.decode(piece, { stream: true }),
    end: () => decoder.decode(),
  };
}

export interface DecodeOptions {
  /** For a text without a mark. UTF-8 then has U+FFFD in the place of what is not UTF-8. */
  readonly encoding?: string | undefined;
  /** What a compressed file may grow to. */
  readonly bytesMax: number;
}

/** The text of a whole file. Throws NotTextError, or what the decoders throw. */
export function decodeText(file: Uint8Array, { encoding, bytesMax }: DecodeOptions): string {
  let bytes = file;
  for (let layers = 0; layers < COMPRESSION_LAYERS_MAX; layers++) {
    bytes = detectCompression(bytes)?.decompress(bytes, bytesMax) ?? bytes;
  }
  const form = detectEncoding(bytes.subarray(0, HEAD_BYTES), encoding);
  const { buffer, byteOffset, length } = bytes.subarray(form.bomBytes);
  const body = Buffer.from(buffer, byteOffset, length);
  if (form.encoding !== 'utf-8') {
    const decoder = decoderOf(form.encoding);
    return decoder.decode(body) + decoder.end();
  }
  // With U+FFFD in their places, texts that differ would be the same.
  if (encoding === undefined && !isUtf8(body)) {
    throw new NotTextError(`line ${firstBadLine(body).line} is not UTF-8: save it as that`);
  }
  return body.toString('utf8');
}

/** The first line that is not UTF-8: its number, from 1, and where it begins. */
export function firstBadLine(bytes: Buffer): { readonly line: number; readonly offset: number } {
  let line = 1;
  for (let offset = 0; ; line++) {
    const lineFeed = bytes.indexOf('\n', offset);
    if (lineFeed < 0 || !isUtf8(bytes.subarray(offset, lineFeed))) return { line, offset };
    offset = lineFeed + 1;
  }
}
