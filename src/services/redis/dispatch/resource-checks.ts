/** Decides which commands to reject when the store is low on memory or disk space. */

import { isMemoryShort, isShort } from '../../../store/replicas/shortage.js';
import type { ClientServices } from '../port/port-services.js';
import { type CommandSpec, commandOf, SESSION_WORDS } from '../store/commands.js';
import type { Argv, ScarceResource } from '../store/request.js';
import { effectOnLibraries } from '../store/scripts/function-command.js';
import { isLong } from './upload.js';

type Room = Pick<ClientServices, 'memory' | 'space' | 'growth' | 'settings'>;

/** Hard limits for scripts: 125% of the memory limit, and half of the disk reserve. */
const MEMORY_SHARE_MAX = 1.25;
const RESERVE_SHARE_MIN = 0.5;

/** Returns true if the command may add data. Any script that can write counts. */
export function isGrowing(argv: Argv, spec = commandOf(argv)): boolean {
  if (spec?.kind !== 'write') return effectOnLibraries(argv, spec) === 'adds';
  if (spec.name === 'conclave.session') return isGrowing(argv.slice(SESSION_WORDS));
  return spec.group === 'scripting' || spec.flags.includes('denyoom');
}

/** Returns the resource that is too low to accept new data, or undefined if there is none. */
export function exhaustedResource(
  { memory, space, growth, settings }: Room,
  unixMs: number,
): ScarceResource | undefined {
  if (isMemoryShort(memory, growth.bytesAt(unixMs))) return 'memory';
  if (settings.isBeyondMemory(memory?.usedBytes ?? 0)) return 'memory';
  return isShort(space) ? 'disk' : undefined;
}

/**
 * Returns true if a script may run although memory or disk is low. Such a script can read and
 * delete, for example to release a lock. It fails if its first write adds data.
 *
 * Once a script has deleted a key, it must run to completion, so it can still add data. For that
 * reason no script may start when usage exceeds the hard limits above.
 */
export function mayRunScriptUnderShortage(
  { memory, space }: Room,
  spec: CommandSpec,
  argv: Argv,
): boolean {
  if (spec.group !== 'scripting' || spec.kind !== 'write' || isLong(argv)) return false;
  if (isMemoryShort(memory && { ...memory, maxBytes: MEMORY_SHARE_MAX * memory.maxBytes })) {
    return false;
  }
  return !isShort(space && { ...space, reserveBytes: RESERVE_SHARE_MIN * space.reserveBytes });
}
