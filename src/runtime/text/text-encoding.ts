/**
 * Decodes text files with `@exodus/bytes`, because the `TextDecoder` of Node.js deviates from the
 * Encoding Standard. A file's encoding is that of its byte order mark, or else the encoding that
 * the user has named, or else UTF-8. The encoding is never guessed.
 */
import {
  getBOMEncoding,
  legacyHookDecode,
  normalizeEncoding,
  TextDecoder,
} from '@exodus/bytes/encoding-lite.js';
import { usage } from '../support/errors.js';
import { COMPRESSION_LAYERS_MAX, refuseArchive } from './archives.js';
import { detectCompression } from './compression.js';
import { firstBadLine, NotTextError, refuseNul } from './invalid-text.js';

/** An encoding that the user has named, with a decoder class that has its tables. */
export interface Encoding {
  /** The canonical name. */
  readonly name: string;
  readonly Decoder: typeof TextDecoder;
}

/** Loads the library's large tables, except for UTF-8. Rejects with `USAGE` for an unknown name. */
export async function loadEncoding(label: string | undefined): Promise<Encoding | undefined> {
  if (label === undefined) return undefined;
  const name = normalizeEncoding(label);
  if (name === 'utf-8') return { name, Decoder: TextDecoder };
  // The standard maps the encodings that it does not support, such as ISO-2022-KR, to this name.
  if (name === null || name === 'replacement') {
    throw usage(
      `there is no encoding '${label}': use a name of the WHATWG Encoding Standard, such as ` +
        'windows-1252, shift_jis or utf-16le',
    );
  }
  return { name, Decoder: (await import('@exodus/bytes/encoding.js')).TextDecoder };
}

/** Returns the encoding of the file that starts with `head`, and whether a mark has named it. */
export function encodingOf(
  head: Uint8Array,
  named: Encoding | undefined,
): Encoding & { readonly hasMark: boolean } {
  refuseArchive(head);
  const marked = getBOMEncoding(head);
  const { name = 'utf-8', Decoder = TextDecoder } = named ?? {};
  return { name: marked ?? name, Decoder, hasMark: marked !== null };
}

export interface DecodeOptions {
  /** The encoding of a file without a byte order mark. */
  readonly encoding?: Encoding | undefined;
  /** The maximum size after decompression. */
  readonly bytesMax: number;
}

/** Decodes a whole file. Throws NotTextError, or an error for an archive or from decompression. */
export function decodeText(file: Buffer, { encoding, bytesMax }: DecodeOptions): string {
  const bytes = decompressed(file, bytesMax);
  const { name, Decoder } = encodingOf(bytes, encoding);
  const text = decodeOrRefuse(
    () => new Decoder(name, { fatal: true }).decode(bytes),
    () =>
      name === 'utf-8' ? `line ${firstBadLine(bytes).line} is not UTF-8` : `it is not ${name}`,
  );
  refuseNul(text, encoding?.name, (index) => {
    const lines = text.slice(0, index).split('\n');
    return `column ${(lines.at(-1) as string).length + 1} of line ${lines.length}`;
  });
  return text;
}

/** Like `decodeText`, but keeps NUL characters, and replaces invalid bytes with U+FFFD. */
export function decodeLeniently(file: Buffer, bytesMax: number): string {
  const bytes = decompressed(file, bytesMax);
  refuseArchive(bytes);
  return legacyHookDecode(bytes);
}

/** Converts a stream to UTF-8 without a byte order mark. Throws NotTextError for invalid bytes. */
export async function* transcode(
  chunks: AsyncIterable<Uint8Array>,
  { name, Decoder }: Encoding,
): AsyncGenerator<Buffer> {
  const decoder = new Decoder(name, { fatal: true });
  const convert = (chunk?: Uint8Array): Buffer => {
    const decode = () => decoder.decode(chunk, { stream: chunk !== undefined });
    return Buffer.from(decodeOrRefuse(decode, () => `it is not ${name}`));
  };
  for await (const chunk of chunks) yield convert(chunk);
  yield convert();
}

function decodeOrRefuse(decode: () => string, describe: () => string): string {
  try {
    return decode();
  } catch (cause) {
    throw cause instanceof TypeError ? new NotTextError('invalid', describe(), { cause }) : cause;
  }
}

function decompressed(file: Buffer, bytesMax: number): Buffer {
  let bytes = file;
  for (let layers = 0; layers < COMPRESSION_LAYERS_MAX; layers++) {
    bytes = detectCompression(bytes)?.decompress(bytes, bytesMax) ?? bytes;
  }
  return bytes;
}
