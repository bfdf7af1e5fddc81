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

/** Returns true if the command may add data. Any script that can write counts. */
export function isGrowing(argv: Argv, spec = commandOf(argv)): boolean {
  if (spec?.kind !== 'write') return effectOnLibraries(argv, spec) === 'adds';
  if (spec.name === 'conclave.session') return isGrowing(argv.slice(SESSION_WORDS));
  return spec.group === 'scripting' || spec.flags.includes('denyoom');
}

/**
 * Returns the error for a request that must not run. An upload reserves its whole size with its
 * first chunk, so the later chunks and its command add nothing. A script may start unless the
 * shortage is severe, and fails if its first write adds data.
 */
export function refusalUnder(shortage: Shortage, request: Request): ErrorReply | undefined {
  const refusal = NO_ROOM[shortage.resource];
  if ('part' in request) return request.part.offset === 0 ? refusal : undefined;
  if ('multi' in request) {
    return request.multi.some((argv) => isGrowing(argv)) ? discardedBecause(refusal) : undefined;
  }
  if (!('argv' in request) || (request.parted ?? []).length > 0) return undefined;
  const spec = commandOf(request.argv);
  const isScript = spec?.group === 'scripting' && spec.kind === 'write';
  return isGrowing(request.argv, spec) && (shortage.isSevere || !isScript) ? refusal : undefined;
}
