/** What Redis refuses in a cluster, which has the first database only, and without one. */

import { databaseIn } from '../../actors/redis/call.js';
import type { CommandSpec } from '../../actors/redis/commands.js';
import { NO_SUCH_DATABASE } from '../../actors/redis/errors.js';
import type { ErrorReply } from '../../actors/redis/reply.js';
import type { Argv } from '../../actors/redis/request.js';
import { refusal, wordAt } from './local-command.js';
import type { ClientServices } from './port-services.js';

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
/** Keys have slots in any store, and with several groups it matters which. */
const ABOUT_KEYS = new Set(['keyslot', 'countkeysinslot', 'getkeysinslot']);

/**
 * Clients that find out by themselves would take any other answer for that of a cluster. With
 * several groups they may: the port says `CROSSSLOT`, like a cluster of one node.
 */
export function refusalWithoutCluster(
  { cluster, input }: ClientServices,
  { group }: CommandSpec,
  argv: Argv,
): ErrorReply | undefined {
  if (group !== 'cluster' || cluster || input.about.hasSeveralGroups) return undefined;
  return ABOUT_KEYS.has(wordAt(argv, 1).toLowerCase()) ? undefined : NO_CLUSTER;
}
