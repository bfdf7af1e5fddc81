/** Data that only an earlier release could write, and that the usual recordings lack. */
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { restore, startStore } from '../../../src/entry/lazy.js';
import { bankModule, countsOf, FIRST, KEYS, segmentsOf } from '../../services/system/lost-files.js';
import { starterOf } from '../../services/system/module-project.js';
import { range } from './released-contents.js';
import { unpackReleased } from './released-data.js';

file.setTimeout(0);

const root = file.testdir();
for (const release of ['0.3.0', '0.4.0', '0.8.0', '0.9.0']) unpackReleased(root, `rare-${release}`);

// Cluster version 3 has no limit for appends.
test('0.3.0: a value beyond the size limit is restored whole', async (t) => {
  const dataDir = join(root, 'oversized-data');
  await restore({ from: join(root, 'oversized.backup'), dataDir });
  await using store = await startStore({ dataDir, replicas: 1 });
  const clerk = store.clerk();
  t.ok((await clerk.get('{a}large')) === 'v'.repeat(64 * 2 ** 20 + 2048));
  t.equal(await clerk.get('{a}small'), 'v');
  t.ok(await clerk.delete('{a}large'));
});

const RESUME = `import { readFileSync } from 'node:fs';
import { startStore } from '${new URL('../../../src/entry/lazy.js', import.meta.url)}';
await using store = await startStore({ dataDir: 'cursor-data', replicas: 1 });
const clerk = store.clerk();
await clerk.append('k', 'x');
// Only a log that the leader has converted keeps a replaced value of this size, and only for a
// prefix that a watch has registered since.
await clerk.watch({ prefix: 'k' }).next();
await clerk.put('k', 'x'.repeat(5_000_000));
await clerk.delete('k');
const cursor = readFileSync('cursor', 'utf8');
for await (const { type, value } of clerk.watch({ prefix: 'k', cursor })) {
  if (type === 'synced') break;
  console.log(String(value?.length));
}`;

// After the cursor, the change log has a put in the snapshot, and an append in the log.
test('0.4.0: a cursor resumes with all its values', async (t) => {
  // Changes are kept for an hour, so the store runs at a time before the recording.
  const offsetMs = Date.parse('2027-01-01') - Date.now();
  writeFileSync(
    join(root, 'past.cjs'),
    `const { now } = Date; Date.now = () => now() + ${offsetMs};`,
  );
  writeFileSync(join(root, 'resume.mjs'), RESUME);
  const env = { ...process.env, NODE_OPTIONS: '--require ./past.cjs' };
  const output = execFileSync(process.execPath, ['resume.mjs'], { cwd: root, env });
  t.equal(String(output), '50000\n50001\n50002\n5000000\nundefined\n');
});

// The controller has no snapshot, so it must apply every `load` entry again.
test('0.8.0: load reports replay to the same owners', async (t) => {
  const recorded: unknown[] = JSON.parse(readFileSync(join(root, 'balanced.json'), 'utf8'));
  await using store = await startStore({ dataDir: join(root, 'balanced-data'), maxRaftState: -1 });
  const admin = store.admin();
  t.equal((await admin.status()).controller.replicas[0]?.status?.snapshotIndex, 0);
  t.equal((await admin.query()).number, recorded.length);
  t.same(await Promise.all(recorded.map((_, at) => admin.query(at + 1))), recorded);
  const keys = range(200).map((at) => `key-${at}`);
  t.same(await Promise.all(keys.map((key) => store.clerk().get(key))), keys);
});

/**
 * Systems that 0.8.0 has run after 0.9.0, so that their log identities are stale. It has deleted
 * segments, started without the actors' folders, or repaired a log.
 */
const DOWNGRADED = [
  { name: 'compacted', fsyncs: [true, false], counts: { members: KEYS.length, notes: 35 } },
  { name: 'afresh', fsyncs: [true, false], counts: { members: 1, notes: 0 } },
  { name: 'repaired', fsyncs: [false], counts: { members: 0, notes: 0 } },
];

for (const { name, fsyncs, counts } of DOWNGRADED) {
  for (const fsync of fsyncs) {
    test(`0.8.0: a downgraded system opens (${name}, fsync ${fsync})`, async (t) => {
      const dataDir = join(root, fsync ? name : `${name}-unsynced`);
      const start = starterOf(t, { bank: bankModule() });
      const bank = await start('bank', { dataDir, fsync });
      t.same(await countsOf(bank), counts);
      await bank.close();
      if (name !== 'compacted') return;
      rmSync(segmentsOf(dataDir, FIRST)[0] as string);
      const refusal = { cause: { code: 'DATA_MISSING' } };
      await t.rejects(start('bank', { dataDir, fsync }), refusal, 'lost files are detected again');
    });
  }
}

// The log has no snapshot. It deletes a key, creates it again, and updates it at version 1.
test('0.9.0: a log keeps its repeated versions, and later ones are unique', async (t) => {
  const dataDir = join(root, 'repeated-version-data');
  await using store = await startStore({ dataDir, replicas: 1, maxRaftState: -1 });
  const clerk = store.clerk();
  t.same(await clerk.getVersioned('k'), { value: 'second', version: 2 });
  await clerk.delete('k');
  t.equal(await clerk.put('k', 'new'), 3);
});
