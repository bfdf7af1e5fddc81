/** Decides which commands to reject when the store is low on memory or disk space. */

import type { ScarceResource } from '../../../../actors/rsm/shortage.js';
import { isMemoryShort, isSeverelyShort, isShort } from '../../../store/replicas/shortage.js';
import type { ClientServices } from '../port/port-services.js';
import type { CommandSpec } from '../store/commands.js';
import type { Argv } from '../store/request.js';
import { isLong } from './upload.js';

type Room = Pick<ClientServices, 'memory' | 'space' | 'growth' | 'settings'>;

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
 * reason no script may start during a severe shortage.
 */
export function mayRunScriptUnderShortage(
  { memory, space }: Room,
  spec: CommandSpec,
  argv: Argv,
): boolean {
  if (spec.group !== 'scripting' || spec.kind !== 'write' || isLong(argv)) return false;
  return !isSeverelyShort(memory, space);
}
