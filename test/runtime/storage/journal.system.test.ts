/** A server whose latest writes are only in its journals, as after a power failure. */
import { cpSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { recover } from '../../../src/entry/lazy.js';
import { ask } from '../../store/bootstrap/fleet.js';
import { served } from '../../tools/cli/served.js';

file.setTimeout(0);

const KEYS = Array.from({ length: 20 }, (_, at) => `key${at}`);
const serve = (data: string, ...words: string[]) =>
  served(['--no-http', '--port', '0', '--data', data, ...words]);
const journalsOf = (data: string) =>
  readdirSync(join(data, 'actors')).filter((name) => name.startsWith('journal'));

async function countKeys(data: string, ...words: string[]): Promise<number> {
  const server = await serve(data, ...words);
  try {
    const values = await Promise.all(KEYS.map((key) => ask(server.port, 'GET', key)));
    return values.filter((value, at) => value === KEYS[at]).length;
  } finally {
    await server.stop('SIGTERM');
  }
}

test('journal: the logs get back the writes that they had not synced', async (t) => {
  const root = t.testdir();
  const data = join(root, 'data');
  const copy = (name: string): string => {
    cpSync(data, join(root, name), { recursive: true, filter: (it) => !it.endsWith('.sock') });
    return join(root, name);
  };
  const server = await serve(data, '--groups', '2', '--threads', '3');
  t.teardown(() => server.stop('SIGKILL'));
  const logs = ['g1n1', 'g1n2', 'g1n3', 'g2n1', 'g2n2', 'g2n3'].map((name) => {
    const path = join(data, 'actors', name, '00000001.log');
    return { path, bytes: readFileSync(path) };
  });
  for (const key of KEYS) await ask(server.port, 'SET', key, key);
  await server.stop('SIGKILL');
  for (const { path, bytes } of logs) writeFileSync(path, bytes);

  const bare = copy('bare');
  for (const name of journalsOf(bare)) rmSync(join(bare, 'actors', name), { recursive: true });
  await t.rejects(countKeys(bare), /\[fatal\] server: DATA_MISSING: .*journal\.0 are missing/);
  for (const name of journalsOf(data)) rmSync(join(bare, 'log-ids', `${name}.members`));
  await t.rejects(countKeys(bare), /were synced, but are missing/, 'the logs alone lack them');

  const corrupt = copy('corrupt');
  const corruptJournal = (dataDir: string, name: string): void => {
    const segment = join(dataDir, 'actors', name, '00000001.log');
    writeFileSync(segment, readFileSync(segment).fill(7, 550, 560));
  };
  corruptJournal(corrupt, 'journal.0');
  // Without its record, as in release 0.4.0, the journal may cover every replica.
  rmSync(join(corrupt, 'log-ids', 'journal.0.members'));
  await t.rejects(serve(corrupt), /journal\.0.* is corrupt at byte 512.*conclave recover/);
  const { report } = await recover({ dataDir: corrupt, confirm: () => true });
  t.match(report?.warnings.join(), /journal\.0 is corrupt/);
  t.equal(await countKeys(corrupt), KEYS.length, 'recovery uses the other journals');

  const rebuilt = copy('rebuilt');
  corruptJournal(rebuilt, 'journal.0');
  t.equal(await countKeys(rebuilt), KEYS.length, 'the replicas of one journal are rebuilt');

  await recover({ dataDir: data, output: join(root, 'backup') });
  for (const { path, bytes } of logs)
    t.ok(readFileSync(path).equals(bytes), 'an export only reads');

  const linked = copy('linked');
  rmSync(join(linked, 'actors', 'g1n1'), { recursive: true });
  symlinkSync(join(root, 'unmounted'), join(linked, 'actors', 'g1n1'));
  await t.rejects(serve(linked), /g1n1 is a broken link/);

  t.equal(await countKeys(data, '--threads', '5'), KEYS.length, 'with any number of threads');
  t.same(journalsOf(data), [], 'a clean shutdown leaves no journal');
});
