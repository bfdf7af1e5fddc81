/** Reads a server's password from a file, which keeps it out of the process list. */
import { ConclaveError } from '../support/errors.js';
import { readInputText } from './input-text.js';

/**
 * Returns the first line of the file. Throws `INPUT` if the file cannot be read, and `USAGE` if the
 * line is empty or ends in whitespace.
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
