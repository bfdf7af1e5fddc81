/**
 * Decodes the formats of text files: byte order marks, UTF-16, compression and legacy
 * encodings. A file that identifies its format is read in that format. Any other file must be
 * UTF-8, unless the caller names an encoding. The encoding is never guessed.
 */
import { isUtf8 } from 'node:buffer';
import { ConclaveError } from '../support/errors.js';
import { detectCompression } from './compression.js';
import {
  COMPRESSION_LAYERS_MAX,
  detectEncoding,
  HEAD_BYTES,
  NotTextError,
} from './detect-encoding.js';

/** Returns the canonical name of an encoding. Throws `USAGE` if `TextDecoder` does not know it. */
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

/** A streaming decoder that throws on invalid bytes. A character may span two pieces. */
export interface Decoder {
  decode(piece: Uint8Array): string;
  end(): string;
}

/** The characters that windows-1252 assigns to the bytes 0x80 to 0x9f. */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ';

/** `encoding` must be a canonical name. */
export function decoderOf(encoding: string): Decoder {
  if (encoding === 'windows-1252') {
    // Some versions of Node.js decode windows-1252 as Latin-1, which has no '€'.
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
  /** The encoding of a file without a byte order mark. `utf-8` turns invalid bytes into U+FFFD. */
  readonly encoding?: string | undefined;
  /** The maximum size after decompression. */
  readonly bytesMax: number;
}

/** Decodes a whole file. Throws NotTextError, or an error from decompression or decoding. */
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
  // Replacing invalid bytes with U+FFFD would make different texts equal.
  if (encoding === undefined && !isUtf8(body)) {
    throw new NotTextError(`line ${firstBadLine(body).line} is not UTF-8: save the file as UTF-8`);
  }
  return body.toString('utf8');
}

/** Returns the number (from 1) and the offset of the first line that is not valid UTF-8. */
export function firstBadLine(bytes: Buffer): { readonly line: number; readonly offset: number } {
  let line = 1;
  for (let offset = 0; ; line++) {
    const lineFeed = bytes.indexOf('\n', offset);
    if (lineFeed < 0 || !isUtf8(bytes.subarray(offset, lineFeed))) return { line, offset };
    offset = lineFeed + 1;
  }
}
