/** A persistent family and a named actor with large records, and helpers for their log files. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { actorPath } from '../../../src/runtime/storage/directory/actor-path.js';
import { hashOf, PARTITIONS } from '../../../src/services/system/messaging/addresses.js';
import { FOREVER } from './module-project.js';

// biome-ignore lint/suspicious/noExplicitAny: the modules have no types.
export type Bank = any;

const NOTE_BYTES = 100_000;
export const FIRST = 'account partition 1';
/** Keys of the first partition, whose notes fill several segments. */
export const KEYS = Array.from({ length: 400 }, (_, at) => String(at))
  .filter((key) => hashOf(key) % PARTITIONS === 0)
  .slice(0, 40);

/** The source of a module, without its imports. */
export function bankModule({ family = 'account', actor = 'teller', persist = true } = {}): string {
  return `const note = assign(({ context, event }) => {
      return { count: context.count + 1, note: 'x'.repeat(event.bytes) };
    });
    const machine = createMachine({ context: { count: 0 }, on: { note: { actions: note } } });
    export default defineSystem({
      actors: { ${actor}: { machine, persist: ${persist} } },
      families: { ${family}: { machine, persist: ${persist} } },
    });`;
}

/** Each note is a batch of its own. */
export async function addNotes(bank: Bank, keys: readonly string[], bytes = NOTE_BYTES) {
  for (const key of keys)
    await bank.families.account.get(key).send({ type: 'note', bytes }, FOREVER);
}

/** Five notes fill several segments, and 30 make the actor delete some. */
export async function addTellerNotes(bank: Bank, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await bank.actors.teller.send({ type: 'note', bytes: 12_000 }, FOREVER);
  }
}

export async function countsOf(bank: Bank): Promise<{ members: number; notes: number }> {
  const { length } = await bank.families.account.list(FOREVER);
  return { members: length, notes: (await bank.actors.teller.getSnapshot(FOREVER)).context.count };
}

/** The paths of an actor's segments, oldest first. */
export function segmentsOf(dataDir: string, actor: string): string[] {
  const directory = actorPath(dataDir, actor);
  const names = readdirSync(directory).filter((name) => name.endsWith('.log'));
  return names.sort().map((name) => join(directory, name));
}
