/**
 * Decides which requests add data, and so are refused while memory or disk space is short. Replicas
 * decide this when they apply an entry, so a change needs a new cluster version.
 */
import type { Shortage } from '../../../../actors/rsm/shortage.js';
import { commandOf, SESSION_WORDS } from './commands.js';
import { discardedBecause, NO_ROOM } from './errors.js';
import type { ErrorReply } from './reply.js';
import type { Argv, Request } from './request.js';
import { effectOnLibraries } from './scripts/function-command.js';

/** Returns true if the command may add data. This includes every script that is not read-only. */
export function isGrowing(argv: Argv, spec = commandOf(argv)): boolean {
  if (spec?.kind !== 'write') return effectOnLibraries(argv, spec) === 'adds';
  if (spec.name === 'conclave.session') return isGrowing(argv.slice(SESSION_WORDS));
  return spec.group === 'scripting' || spec.flags.includes('denyoom');
}

/**
 * Returns the error for a request that must not run. The chunks of an upload are accepted, because
 * they are temporary, and may belong to a transaction that only deletes. A script may start unless
 * the shortage is severe, and fails if its first write adds data.
 */
export function refusalUnder(shortage: Shortage, request: Request): ErrorReply | undefined {
  const refusal = NO_ROOM[shortage.resource];
  if ('multi' in request) {
    return request.multi.some((argv) => isGrowing(argv)) ? discardedBecause(refusal) : undefined;
  }
  if (!('argv' in request)) return undefined;
  const spec = commandOf(request.argv);
  const isScript = spec?.group === 'scripting' && spec.kind === 'write';
  return isGrowing(request.argv, spec) && (shortage.isSevere || !isScript) ? refusal : undefined;
}
