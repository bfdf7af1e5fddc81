/**
 * Commands that Redis rejects depending on whether cluster mode is on. For example, cluster mode
 * has only database 0.
 */

import type { ClientServices } from '../port/port-services.js';
import { refusal, wordAt } from '../protocol/arguments.js';
import { databaseIn } from '../store/call.js';
import type { CommandSpec } from '../store/commands.js';
import { NO_SUCH_DATABASE } from '../store/errors.js';
import type { ErrorReply } from '../store/reply.js';
import type { Argv } from '../store/request.js';

const REFUSALS: Readonly<Record<string, ErrorReply>> = {
  select: refusal('ERR SELECT is not allowed in cluster mode'),
  move: refusal('ERR MOVE is not allowed in cluster mode'),
  swapdb: refusal('ERR SWAPDB is not allowed in cluster mode'),
  copy: refusal('ERR Copying to another database is not allowed in cluster mode'),
};

export function refusalInCluster({ name }: CommandSpec, argv: Argv): ErrorReply | undefined {
  const words = REFUSALS[name];
  if (words === undefined) return undefined;
  const isOther = (at: number): boolean => {
    const index = databaseIn(argv[at] as Uint8Array);
    return index === NO_SUCH_DATABASE || (typeof index === 'number' && index !== 0);
  };
  if (name === 'select') return isOther(1) ? words : undefined;
  if (name !== 'copy') return words;
  const isTo = argv.some((_, at) => {
    return at > 3 && wordAt(argv, at - 1).toLowerCase() === 'db' && isOther(at);
  });
  return isTo ? words : undefined;
}

const NO_CLUSTER = refusal('ERR This instance has cluster support disabled');
/** Allowed outside cluster mode too, because a key's slot determines its shard. */
const ABOUT_KEYS = new Set(['keyslot', 'countkeysinslot', 'getkeysinslot']);

/**
 * Rejects `CLUSTER` outside cluster mode, because clients that auto-detect the topology treat any
 * other reply as a cluster. With several groups the command is allowed: the server then returns
 * `CROSSSLOT` errors, like a one-node cluster.
 */
export function refusalWithoutCluster(
  { cluster, input }: ClientServices,
  { group }: CommandSpec,
  argv: Argv,
): ErrorReply | undefined {
  if (group !== 'cluster' || cluster || input.about.hasSeveralGroups) return undefined;
  return ABOUT_KEYS.has(wordAt(argv, 1).toLowerCase()) ? undefined : NO_CLUSTER;
}
