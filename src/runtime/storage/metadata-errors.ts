/** The errors for the JSON files of a data directory, which no other replica can rebuild. */
import { ConclaveError, messageOf } from '../support/errors.js';

const REMEDY =
  'put the file back, or restore a backup; in a cluster, empty the directory and use admin replace';

export function metadataCorrupt(path: string, cause: unknown): ConclaveError {
  // The parser's message quotes the file, which may hold any bytes.
  const why = cause instanceof SyntaxError ? 'it is not valid JSON' : messageOf(cause);
  return new ConclaveError('DATA_CORRUPT', `${path} is damaged (${why}): ${REMEDY}`, { cause });
}

export function metadataMissing(path: string): ConclaveError {
  const problem = `${path} is missing, although a store has run in this directory`;
  return new ConclaveError('DATA_MISSING', `${problem}: ${REMEDY}`);
}
