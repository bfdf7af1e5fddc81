/** Decides which commands to reject when the store is low on memory or disk space. */

import type { ScarceResource } from '../../../../actors/rsm/shortage.js';
import { shardOf, slotOf } from '../../../../actors/shards/slots.js';
import {
  type FullDisk,
  isMemoryShort,
  isSeverelyShort,
  isShort,
} from '../../../store/replicas/shortage.js';
import type { ClientServices } from '../port/port-services.js';
import { type CommandSpec, keysOf } from '../store/commands.js';
import { WIDE_LIMITS } from '../store/errors.js';
import type { ErrorReply } from '../store/reply.js';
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
  return isWritingScript(spec) && !isLong(argv) && !isSeverelyShort(memory, space);
}

/**
 * Returns the error for a command that adds data to a shard on another server's full disk. A script
 * may start if it fits into a trial, unless the shortage is severe.
 */
export function fullPeerRefusal(
  { fullDisks }: Pick<ClientServices, 'fullDisks'>,
  spec: CommandSpec,
  argv: Argv,
): ErrorReply | undefined {
  if (fullDisks === undefined || fullDisks.length === 0) return undefined;
  const ofKeys = keysOf(argv, spec).map((key) => fullDisks[shardOf(slotOf(key), fullDisks.length)]);
  // Every shard stores the function libraries. `RequestBuilder` checks other commands without keys.
  const disks = spec.name === 'function' ? fullDisks : ofKeys;
  const disk = disks.find((it) => it !== undefined && refuses(it, spec, argv));
  return disk && fullDiskError(disk);
}

/** Whether a command that may add data is refused without running it. */
export function refuses(disk: FullDisk, spec: CommandSpec, argv: Argv): boolean {
  return disk.isSevere || !fitsTrial(spec, argv);
}

export function fullDiskError({ server }: FullDisk): ErrorReply {
  const problem = `The disk of server '${server}' is nearly full`;
  return { error: `DISKFULL ${problem}: free space on it, or delete keys` };
}

/** Whether a command is a script that may write, and is small enough to be sent as one query. */
export function fitsTrial(spec: CommandSpec, argv: Argv): boolean {
  if (!isWritingScript(spec)) return false;
  return argv.reduce((sum, { length }) => sum + length, 0) <= WIDE_LIMITS.commandBytes;
}

function isWritingScript({ group, kind }: CommandSpec): boolean {
  return group === 'scripting' && kind === 'write';
}
