/** The errors for the JSON files of a data directory. */
import { ConclaveError, messageOf } from '../../support/errors.js';

/** The end of each message. A server that can rebuild the file replaces it with what it does. */
export const METADATA_ADVICE =
  ': put the file back, or restore a backup. In a cluster, move the data directory aside, start ' +
  "this server again, and run 'conclave admin replace NAME NAME' on another server, where NAME " +
  "is this server's name in 'conclave admin servers'";

export function metadataCorrupt(path: string, cause: unknown): ConclaveError {
  // The parser's message quotes the file, which may hold any bytes.
  const why = cause instanceof SyntaxError ? 'it is not valid JSON' : messageOf(cause);
  return new ConclaveError('DATA_CORRUPT', `${path} is damaged (${why})${METADATA_ADVICE}`, {
    cause,
  });
}

export function metadataMissing(path: string): ConclaveError {
  const problem = `${path} is missing, although a store has run in this directory`;
  return new ConclaveError('DATA_MISSING', problem + METADATA_ADVICE);
}

/** The log message for a file that had `error`. `kept` is the path of the corrupt file's copy. */
export function rebuiltNotice(error: ConclaveError, kept: string | undefined): string {
  const problem = `${error.code}: ${error.message.replace(METADATA_ADVICE, '')}`;
  const copy = kept === undefined ? '' : ` The old file stays in ${kept} until you delete it.`;
  return `${problem}. The other servers have confirmed its replacement.${copy}`;
}
