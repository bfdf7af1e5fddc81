/** Reads the files that the user names on the command line. */
import { fstatSync, readFileSync, statSync } from 'node:fs';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { NotTextError } from '../../runtime/text/invalid-text.js';
import { withLineFeeds } from '../../runtime/text/line-endings.js';
import { decodeText, type Encoding } from '../../runtime/text/text-encoding.js';

/** A larger file would exceed the maximum length of a JavaScript string. */
const FILE_BYTES_MAX = 500_000_000;

/** The file name `-` means standard input. Use `./-` for a file with that name. */
const STANDARD_INPUT = 0;

/**
 * Reads `file`, or throws an `INPUT` error. `what` names the file in that error, such as `history`.
 * A command that has `--encoding` passes `flags`, so that the error recommends that flag.
 */
export function readInputText(
  what: string,
  file: string,
  flags?: { readonly encoding: Encoding | undefined },
): string {
  try {
    const source = file === '-' ? STANDARD_INPUT : file;
    const { size } = source === STANDARD_INPUT ? fstatSync(source) : statSync(source);
    if (size > FILE_BYTES_MAX) throw new RangeError(`it is larger than ${FILE_BYTES_MAX} bytes`);
    return withLineFeeds(decodeText(readFileSync(source), { ...flags, bytesMax: FILE_BYTES_MAX }));
  } catch (cause) {
    const needsUtf8 = cause instanceof NotTextError && flags === undefined;
    const reason = needsUtf8 ? `${cause.problem}; save the file as UTF-8` : messageOf(cause);
    throw new ConclaveError('INPUT', `cannot read the ${what} '${file}': ${reason}`, { cause });
  }
}

/** Reads the saved `--json` output of a command, and skips any banner that npm printed first. */
export function readSavedJson(what: string, file: string): unknown {
  const text = readInputText(what, file);
  try {
    return JSON.parse(text.slice(Math.max(0, text.search(/^[{[]/m))));
  } catch (cause) {
    throw new ConclaveError('INPUT', `cannot read the ${what} '${file}': it is not JSON`, {
      cause,
    });
  }
}

/**
 * Reads a password from the first line of a file, which keeps it out of the process list. Throws
 * `INPUT` if the file cannot be read, and `USAGE` if the line is empty or ends in whitespace.
 */
export function passwordIn(file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  const [first = ''] = readInputText('password file', file).split(/[\r\n]/);
  const line = `the first line of the password file '${file}'`;
  if (first === '') throw new ConclaveError('USAGE', `${line} is empty`);
  // Trailing whitespace is invisible, so clients would be configured without it and fail `AUTH`.
  if (/\s$/.test(first)) throw new ConclaveError('USAGE', `${line} ends in whitespace: remove it`);
  return first;
}
