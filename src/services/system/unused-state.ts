/** Finds stored state that no actor or family of the module will load, as after a rename. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Address } from '../../../actors/ports.js';
import { ACTORS, directoryNameOf } from '../../runtime/storage/directory/actor-path.js';
import { firstRecordIn } from '../../runtime/storage/directory/replica-check.js';
import { ownerOf } from './addresses.js';
import { MEMBER_RECORD } from './member-log.js';
import { isActorRecord } from './records.js';

/** Returns the names of the actors and families. `used` has the router's persistent actors. */
export function unusedState(dataDir: string, used: Iterable<Address>): string[] {
  return [...new Set(unusedLogs(dataDir, used).values())].sort();
}

/** Returns the actor or the family of each such log, by its folder in `actors/`. */
export function unusedLogs(dataDir: string, used: Iterable<Address>): Map<string, string> {
  const known = new Set([...used].map(directoryNameOf));
  const logs = readdirSync(join(dataDir, ACTORS)).flatMap((directory) => {
    // A journal has a dot in its name, which an actor's directory would escape.
    if (known.has(directory) || directory.includes('.')) return [];
    try {
      const name = decodeURIComponent(directory.replace(/%$/, ''));
      const record = firstRecordIn(join(dataDir, ACTORS, directory));
      if (record === undefined) return [];
      const isMember = record[0] === MEMBER_RECORD && ownerOf(name) !== name;
      return isMember || isActorRecord(record) ? [[directory, ownerOf(name)] as const] : [];
    } catch {
      // The entry is not a readable log. It must not keep the other actors from starting.
      return [];
    }
  });
  return new Map(logs);
}
