/** Release 0.8.0 runs a system between two runs of this release, and updates no log identity. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { actorPath } from '../../src/runtime/storage/directory/actor-path.js';
import { syncMarkOf } from '../../src/runtime/storage/disk/sync-mark.js';
import { partitionsOf } from '../../src/services/system/messaging/addresses.js';
import {
  addNotes,
  addTellerNotes,
  type Bank,
  bankModule,
  countsOf,
  FIRST,
  KEYS,
  segmentsOf,
} from '../services/system/lost-files.js';
import { starterOf } from '../services/system/module-project.js';
import { projectWith } from '../tools/cli/user-project.js';
import { previousRelease, skip } from './previous-release.js';

for (const fsync of [true, false]) {
  test(`a run of 0.8.0 never refuses the next start (fsync ${fsync})`, { skip }, async (t) => {
    const entry = pathToFileURL(previousRelease('src/services/system/index.js', '0.8.0'));
    const imports = `import { defineSystem } from '${entry}';
      import { assign, createMachine } from 'xstate';`;
    const folder = projectWith(t, { 'old.mjs': imports + bankModule() });
    const dataDir = join(folder, 'data');
    const { startSystem } = await import(entry.href);
    const startOld = () => startSystem({ module: join(folder, 'old.mjs'), dataDir, fsync });
    const starter = starterOf(t, { bank: bankModule() });
    const startNew = () => starter('bank', { dataDir, fsync });
    const run = async (start: () => Promise<Bank>, load?: (bank: Bank) => Promise<void>) => {
      await using bank = await start();
      await load?.(bank);
      return await countsOf(bank);
    };
    const removeFolders = (actors: readonly string[]): void => {
      for (const actor of actors) rmSync(actorPath(dataDir, actor), { recursive: true });
    };

    await run(startNew, (bank) => addNotes(bank, KEYS).then(() => addTellerNotes(bank, 5)));
    const [oldest] = segmentsOf(dataDir, FIRST);
    const compacted = await run(startOld, async (bank) => {
      while (segmentsOf(dataDir, FIRST)[0] === oldest) await addNotes(bank, KEYS);
      await addTellerNotes(bank, 30);
    });
    t.same(compacted, { members: KEYS.length, notes: 35 });
    t.same(await run(startNew), compacted, 'after 0.8.0 has deleted segments');

    rmSync(segmentsOf(dataDir, FIRST)[0] as string);
    await t.rejects(startNew(), { cause: { code: 'DATA_MISSING' } }, 'the check has resumed');

    removeFolders([...partitionsOf('account'), 'teller']);
    const afresh = await run(startOld, (bank) => addNotes(bank, KEYS.slice(0, 1)));
    t.same(await run(startNew), afresh, 'after 0.8.0 has started afresh');

    removeFolders(partitionsOf('account'));
    await run(startOld);
    removeFolders([FIRST]);
    t.same(await run(startNew), { members: 0, notes: 0 }, 'after a kill in that first start');
    if (fsync) return;

    // A power failure leaves a hole in the first segment, and 0.8.0 deletes the later ones.
    await run(startNew, (bank) => addNotes(bank, KEYS));
    const path = segmentsOf(dataDir, FIRST)[0] as string;
    writeFileSync(path, readFileSync(path).fill(0, 8192, 12_288));
    syncMarkOf(actorPath(dataDir, FIRST)).write(false);
    const repaired = await run(startOld);
    t.same(await run(startNew), repaired, 'after 0.8.0 has repaired a log');
  });
}
