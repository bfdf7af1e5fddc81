import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'tap';
import { HAS_PROC } from '../../../src/runtime/platform/system.js';
import {
  DataDirectory,
  directoryNameOf,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { isSocketUnsupported } from '../../../src/runtime/storage/directory/lock-socket.js';
import { writeFileAtomic } from '../../../src/runtime/storage/files/atomic-file.js';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';

function codeOf(run: () => unknown): string {
  try {
    run();
    return 'none';
  } catch (error) {
    return (error as ConclaveError).code;
  }
}

async function refusal(path: string): Promise<string> {
  try {
    (await DataDirectory.open(path)).close();
    return 'none';
  } catch (error) {
    return (error as ConclaveError).code;
  }
}

const OWN = ['actors', 'conclave-data.json'];

test('data directory: it has one owner at a time, and closing removes the lock', async (t) => {
  const directory = join(t.testdir(), 'new', 'x'.repeat(120), 'data');
  const data = await DataDirectory.open(directory);
  await t.rejects(DataDirectory.open(directory), {
    code: 'DATA_LOCKED',
    message: /in use by this process; close/,
  });
  data.close();
  t.same(readdirSync(directory).sort(), OWN);

  const openings = Array.from({ length: 5 }, () => DataDirectory.open(directory));
  const outcomes = await Promise.allSettled(openings);
  const winners = outcomes.flatMap((it) => (it.status === 'fulfilled' ? [it.value] : []));
  t.equal(winners.length, 1, 'of many that come at once, one gets it');
  winners[0]?.close();
  t.same(readdirSync(directory).sort(), OWN);
});

test('data directory: a reused process id does not keep the lock', async (t) => {
  const directory = t.testdir();
  (await DataDirectory.open(directory)).close();
  const boot = HAS_PROC ? readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim() : null;
  const toldByProc = [
    { pid: process.pid, startTime: '1', bootId: boot },
    { pid: process.pid, startTime: '1', bootId: 'of another boot' },
  ];
  const owners = [
    ...(HAS_PROC ? toldByProc : []),
    { pid: process.pid, startTime: null, bootId: null, hasSocket: true },
    { pid: 2 ** 22 + 1, startTime: '1', bootId: boot },
    {},
  ];
  for (const owner of owners) {
    writeFileSync(join(directory, 'lock-1-00'), JSON.stringify(owner));
    (await DataDirectory.open(directory)).close();
    t.same(readdirSync(directory).sort(), OWN);
  }
  writeFileSync(join(directory, 'lock-1-00'), '');
  (await DataDirectory.open(directory)).close();
});

test('data directory: another version, or another kind of directory, is refused', async (t) => {
  const directory = t.testdir({ other: { 'thesis.txt': 'x' } });
  t.equal(await refusal(join(directory, 'other')), 'DATA_VERSION');
  t.same(readdirSync(join(directory, 'other')), ['thesis.txt'], 'and left as it was');
  const data = join(directory, 'data');
  (await DataDirectory.open(data)).close();
  const version = join(data, 'conclave-data.json');
  writeFileSync(version, JSON.stringify({ version: 99 }));
  await t.rejects(DataDirectory.open(data), { code: 'DATA_VERSION', message: /version 99/ });
  writeFileSync(version, '{"vers');
  t.equal(await refusal(data), 'DATA_CORRUPT');
  writeFileSync(join(directory, 'file'), '');
  t.equal(await refusal(join(directory, 'file', 'x')), 'STORAGE');
});

test('data directory: every actor has a directory of its own, whatever its name', async (t) => {
  const data = await DataDirectory.open(t.testdir());
  const names = ['raft-1', 'Raft-1', '', '.', '..', '../x', 'a/b', 'a%2fb', 'é', '%'];
  names.push('con', 'CON', 'con%', 'nul', 'aux.txt', 'a:b', 'a', 'a.', 'a ', 'a\\b');
  names.push('n'.repeat(300), `${'n'.repeat(300)}m`);
  const paths = names.map((name) => data.actorDirectory(name));
  t.equal(new Set(paths.map((path) => path.toLowerCase())).size, names.length);
  t.same(readdirSync(join(data.path, 'actors')).length, names.length, 'none is elsewhere');
  t.equal(data.actorDirectory('raft-1'), paths[0], 'a restart finds it again');
  t.equal(directoryNameOf('raft-1'), 'raft-1');
  data.close();
  t.equal(
    codeOf(() => data.actorDirectory('x')),
    'CLOSED',
  );
});

test('data directory: new directories avoid device names, and existing ones are kept', async (t) => {
  const data = await DataDirectory.open(t.testdir({ '.DS_Store': '' }));
  mkdirSync(join(data.path, 'actors', 'aux'));
  const names = ['con', 'com1', 'console', 'aux'].map((it) => basename(data.actorDirectory(it)));
  data.close();
  t.same(names, ['con%', 'com1%', 'console', 'aux']);
});

test('atomic file: the old content stays until the new one is whole', async (t) => {
  const directory = t.testdir({ file: 'old' });
  const path = join(directory, 'file');
  function* failing() {
    yield Buffer.from('half');
    throw new Error('no more');
  }
  t.throws(() => writeFileAtomic(path, failing()), /no more/);
  t.equal(readFileSync(path, 'utf8'), 'old');
  writeFileAtomic(path, [Buffer.from('ne'), Buffer.from('w')]);
  t.equal(readFileSync(path, 'utf8'), 'new');
  mkdirSync(join(directory, 'taken'));
  t.throws(() => writeFileAtomic(join(directory, 'taken'), []), {
    code: /EISDIR|ENOTEMPTY|EEXIST|EPERM/,
  });
  t.same(readdirSync(directory).sort(), ['file', 'taken'], 'and no temporary file is left');
});

test('data directory: a directory that cannot be created is reported', async (t) => {
  const file = join(t.testdir({ file: '' }), 'file');
  for (const path of [join(file, 'a', 'b'), ...(HAS_PROC ? ['/proc/no/such/directory'] : [])]) {
    t.equal(await refusal(path), 'STORAGE', path);
  }
});

test('data directory: missing socket support is distinguished from transient errors', (t) => {
  const failure = (code: string, errno: number) => Object.assign(new Error(code), { code, errno });
  // Shared folders of virtual machines, FUSE, network mounts; the last has no name in Node.js.
  const lasting = [
    ...[failure('EPERM', -1), failure('EIO', -5), failure('ENXIO', -6), failure('EPROTO', -71)],
    ...[failure('ENOTSUP', -95), failure('Unknown system error -524', -524)],
  ];
  for (const it of lasting) t.ok(isSocketUnsupported(it), it.message);
  // Sockets may work despite these errors. Skipping them could take another container's lock.
  const passing = [
    ...[failure('EMFILE', -24), failure('ENOMEM', -12), failure('ENOSPC', -28)],
    ...[failure('Unknown system error -122', -122), new TypeError('a mistake'), undefined],
  ];
  for (const it of passing) t.notOk(isSocketUnsupported(it), String(it));
  t.end();
});
