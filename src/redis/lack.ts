/** What the port refuses when the store is short of memory or of space on its disk. */
import { type CommandSpec, commandOf, SESSION_WORDS } from '../../actors/redis/commands.js';
import type { Argv, Lack } from '../../actors/redis/request.js';
import { effectOnLibraries } from '../../actors/redis/scripts/function-command.js';
import { isMemoryShort, isShort } from '../rsm/shortage.js';
import type { ClientServices } from './port-services.js';
import { isLong } from './upload.js';

type Room = Pick<ClientServices, 'memory' | 'space' | 'growth' | 'settings'>;

/** How far beyond the bound of memory scripts may go, and how much of the disk's reserve stays. */
const MEMORY_SHARE_MAX = 1.25;
const RESERVE_SHARE_MIN = 0.5;

/** Whether it may add data; of a script nobody knows what it will do. */
export function isGrowing(argv: Argv, spec = commandOf(argv)): boolean {
  if (spec?.kind !== 'write') return effectOnLibraries(argv, spec) === 'adds';
  if (spec.name === 'conclave.session') return isGrowing(argv.slice(SESSION_WORDS));
  return spec.group === 'scripting' || spec.flags.includes('denyoom');
}

/** What there is too little of to add anything. */
export function lackOf(
  { memory, space, growth, settings }: Room,
  unixMs: number,
): Lack | undefined {
  if (isMemoryShort(memory, growth.bytesAt(unixMs))) return 'memory';
  if (settings.isBeyondMemory(memory?.usedBytes ?? 0)) return 'memory';
  return isShort(space) ? 'disk' : undefined;
}

/**
 * A script is executed in spite of a lack, and refused where it would add: it may only read, or
 * give a lock back. But one that has deleted something is not stopped halfway, and may add then.
 * So there is a second bound, beyond which none is begun.
 */
export function isLeftToScript({ memory, space }: Room, spec: CommandSpec, argv: Argv): boolean {
  if (spec.group !== 'scripting' || spec.kind !== 'write' || isLong(argv)) return false;
  if (isMemoryShort(memory && { ...memory, maxBytes: MEMORY_SHARE_MAX * memory.maxBytes })) {
    return false;
  }
  return !isShort(space && { ...space, reserveBytes: RESERVE_SHARE_MIN * space.reserveBytes });
}
