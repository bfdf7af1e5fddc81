/**
 * `MEMORY USAGE key`: the bytes that a key takes in one replica, as `--max-memory` counts them. The
 * server computes it from two reads that the store executes atomically.
 */

import { bulk, wordAt } from '../protocol/arguments.js';
import { commandOf } from '../store/commands.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../store/errors.js';
import { parseInteger } from '../store/integers.js';
import { KEY_OVERHEAD_BYTES } from '../store/keyspace/keyspace.js';
import type { ErrorReply, Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';

const [EXISTS, STRLEN] = [bulk('EXISTS'), bulk('STRLEN')];

export function isMemoryUsage(argv: Argv, spec = commandOf(argv)): boolean {
  return spec?.name === 'memory' && wordAt(argv, 1).toLowerCase() === 'usage';
}

/** The commands to send to the store. */
export function usageReads(argv: Argv): readonly Argv[] {
  const key = argv[2] as Uint8Array;
  return [
    [EXISTS, key],
    [STRLEN, key],
  ];
}

/** The reply for the client, from the replies to `usageReads`. */
export function usageReply(argv: Argv, [exists = null, length = null]: readonly Reply[]): Reply {
  const refused = refusalOfOptions(argv);
  if (refused !== undefined) return refused;
  if (typeof length !== 'number') return length;
  return exists === 1 ? KEY_OVERHEAD_BYTES + (argv[2] as Uint8Array).length + length : null;
}

/** `SAMPLES` has no effect on a string, but is validated as in Redis. */
function refusalOfOptions(argv: Argv): ErrorReply | undefined {
  for (let at = 3; at < argv.length; at += 2) {
    const word = argv[at + 1];
    if (wordAt(argv, at).toLowerCase() !== 'samples' || word === undefined) return SYNTAX_ERROR;
    const samples = parseInteger(word);
    if (samples === undefined) return NOT_AN_INTEGER;
    if (samples < 0) return SYNTAX_ERROR;
  }
  return undefined;
}
