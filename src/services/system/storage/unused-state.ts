/** Finds stored state that no actor or family of the module will load, as after a rename. */
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { areDeleted } from '../../../runtime/storage/directory/actor-log-check.js';
import { ACTORS, directoryNameOf } from '../../../runtime/storage/directory/actor-path.js';
import { firstRecordIn } from '../../../runtime/storage/directory/replica-check.js';
import { ACTOR_SUFFIX } from '../../../runtime/storage/disk/actor-log-files.js';
import { unlessAbsent } from '../../../runtime/storage/disk/disk-log-identity.js';
import { LOG_IDS } from '../../../runtime/storage/disk/log-identity-file.js';
import { ownerOf } from '../messaging/addresses.js';
import { hasMessages, isRowOfLinks } from './link-rows.js';
import { isActorRecord } from './records.js';
import { decodeRow, isLinkKey, type RowKey } from './rows.js';
import { liveRowsIn } from './stored-records.js';

/**
 * Like `expectedUnusedLogs`, without the families that have no member or message. `used` has the
 * router's persistent actors.
 */
export function unclaimedLogs(dataDir: string, used: readonly Address[]): Map<string, string> {
  const logs = [...expectedUnusedLogs(dataDir, used)];
  const owners = new Set<string>();
  for (const [folder, owner] of logs) {
    if (!owners.has(owner) && mayHaveState(join(dataDir, ACTORS, folder), owner)) owners.add(owner);
  }
  return new Map(logs.filter(([, owner]) => owners.has(owner)));
}

/** Whether the user would notice the loss of these rows. */
export function hasState(rows: ReadonlyMap<RowKey, unknown>): boolean {
  return rows.keys().some((it) => !isLinkKey(it) || hasMessages(it));
}

function mayHaveState(directory: string, owner: string): boolean {
  try {
    return hasState(liveRowsIn(directory, owner));
  } catch {
    return true;
  }
}

/** Returns the actor or the family of each such log, by its folder in `actors/`. */
export function unusedLogs(dataDir: string, used: Iterable<Address>): Map<string, string> {
  const known = new Set([...used].map(directoryNameOf));
  const logs = readdirSync(join(dataDir, ACTORS)).flatMap((directory) => {
    // A journal has a dot in its name, which an actor's directory would escape.
    if (known.has(directory) || directory.includes('.')) return [];
    try {
      const name = nameOf(directory);
      const record = firstRecordIn(join(dataDir, ACTORS, directory));
      if (record === undefined) return [];
      return isOfSystem(name, record) ? [[directory, ownerOf(name)] as const] : [];
    } catch {
      // The entry is not a readable log. It must not keep the other actors from starting.
      return [];
    }
  });
  return new Map(logs);
}

/**
 * Like `unusedLogs`, but includes the logs that are corrupt or have lost files. A backup without
 * such a log would start with a part of the state, which the data directory itself refuses.
 */
export function expectedUnusedLogs(dataDir: string, used: readonly Address[]): Map<string, string> {
  const logs = unusedLogs(dataDir, used);
  const known = new Set(used.map(directoryNameOf));
  const byOwner = new Map<string, string[]>();
  for (const file of unlessAbsent(() => readdirSync(join(dataDir, LOG_IDS))) ?? []) {
    const folder = basename(file, ACTOR_SUFFIX);
    if (folder === file || known.has(folder)) continue;
    // The hash in a long name may cut an escape in two.
    const owner = folder.includes('~') ? folder : ownerOf(nameOf(folder));
    getOrAdd(byOwner, owner, () => []).push(folder);
  }
  for (const [owner, folders] of byOwner) {
    // Deleting all files retires a state that the module does not load.
    if (isRetired(folders.map((it) => join(dataDir, ACTORS, it)))) continue;
    for (const folder of folders) logs.set(folder, owner);
  }
  return logs;
}

/** Whether a log with this record belongs to a system, and not to a `defineActor`. */
function isOfSystem(name: Address, record: Uint8Array): boolean {
  const [key, value] = decodeRow(name, record);
  if (isLinkKey(key)) return isRowOfLinks(key);
  return key === name ? isActorRecord(value) : ownerOf(name) !== name;
}

function isRetired(directories: readonly string[]): boolean {
  try {
    return areDeleted(directories);
  } catch {
    // An unreadable log must not prevent a start that skips it.
    return false;
  }
}

export function nameOf(folder: string): Address {
  return decodeURIComponent(folder.replace(/%$/, ''));
}
