/**
 * The errors for bytes that are not text. This file does not import the decoding library, because
 * each process of a MapReduce job loads the file.
 */
import { isUtf8 } from 'node:buffer';

const ADVICE = {
  invalid:
    "give the file's encoding, such as --encoding windows-1252, or drop the invalid bytes with " +
    'iconv -c',
  nul:
    'for UTF-16 without a byte order mark give --encoding utf-16le, and for UTF-8 with NUL ' +
    'characters, such as a rotated log, give --encoding utf-8',
};

/** The message is worded to follow the file name, and ends with advice about `--encoding`. */
export class NotTextError extends Error {
  /** The message without the advice, for a command that has no `--encoding`. */
  readonly problem: string;

  constructor(kind: keyof typeof ADVICE, problem: string, options?: ErrorOptions) {
    super(`${problem}; ${ADVICE[kind]}`, options);
    this.problem = problem;
  }
}

/**
 * Throws NotTextError if the text contains U+0000, which usually means binary data or UTF-16 that
 * was read in another encoding. Naming the encoding `utf-8` allows the character, because a log
 * that was truncated during a write has it. `placeOf` describes the character's index.
 */
export function refuseNul(
  text: string | Buffer,
  namedEncoding: unknown,
  placeOf: (index: number) => string,
): void {
  const index = namedEncoding === 'utf-8' ? -1 : text.indexOf('\0');
  if (index !== -1) throw new NotTextError('nul', `${placeOf(index)} is a NUL character`);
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
