/** A system refuses to start without a part of its stored state, but never with all of it. */
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import type { Test } from 'tap';
import { actorPath } from '../../../src/runtime/storage/directory/actor-path.js';
import { ActorLogFiles, startMarksIn } from '../../../src/runtime/storage/disk/actor-log-files.js';
import { repairIfInDoubt } from '../../../src/runtime/storage/disk/disk-repair.js';
import { syncMarkOf } from '../../../src/runtime/storage/disk/sync-mark.js';
import { SEGMENT_HEADER_BYTES } from '../../../src/runtime/storage/log/log-format.js';
import { partitionsOf } from '../../../src/services/system/messaging/addresses.js';
import { firstOrAll, isSelected, repeatTest, scaledTest, test } from '../../repeats.js';
import { projectWith } from '../../tools/cli/user-project.js';
import {
  addNotes,
  addTellerNotes,
  type Bank,
  bankModule,
  countsOf,
  FIRST,
  KEYS,
  segmentsOf,
} from './lost-files.js';
import { FOREVER, starterOf } from './module-project.js';

const OTHER_KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
const ALL = { members: KEYS.length + OTHER_KEYS.length, notes: 5 };
const MODULES = {
  bank: bankModule(),
  renamed: bankModule({ family: 'renamed' }),
  tellers: bankModule({ family: 'teller', actor: 'clerk' }),
  volatile: bankModule({ persist: false }),
};

interface Fault {
  readonly actor: string;
  readonly code: string;
  /** Returns the lost path, or the part of it that the error must name. */
  apply(dataDir: string): string;
}

function remove(path: string): string {
  rmSync(path, { recursive: true });
  return basename(path);
}

function segmentLoss(actor: string, index: number, code = 'DATA_MISSING'): Fault {
  return { actor, code, apply: (data) => remove(segmentsOf(data, actor).at(index) as string) };
}

function truncation(actor: string, bytes = 5000): Fault {
  const apply = (dataDir: string): string => {
    const path = segmentsOf(dataDir, actor).at(-1) as string;
    truncateSync(path, bytes);
    return path;
  };
  return { actor, code: 'DATA_CORRUPT', apply };
}

function logsLoss(actors: readonly string[]): Fault {
  const [first = ''] = actors;
  const apply = (dataDir: string): string => {
    for (const actor of actors) segmentsOf(dataDir, actor).map(remove);
    return actorPath(dataDir, first);
  };
  return { actor: first, code: 'DATA_MISSING', apply };
}

const FAULTS = {
  'the oldest file of a partition': segmentLoss(FIRST, 0),
  'a middle file of a partition': segmentLoss(FIRST, 1, 'DATA_CORRUPT'),
  'the newest file of a partition': segmentLoss(FIRST, -1),
  'all log files of a partition': logsLoss([FIRST]),
  'all log files of a family': logsLoss(partitionsOf('account')),
  'the folder of a partition': {
    actor: FIRST,
    code: 'DATA_MISSING',
    apply: (dataDir) => remove(actorPath(dataDir, FIRST)),
  },
  'all folders of a family': {
    actor: FIRST,
    code: 'DATA_MISSING',
    apply: (data) => partitionsOf('account').map((it) => remove(actorPath(data, it)))[0] as string,
  },
  'the end of a partition': truncation(FIRST),
  'the newest file of a named actor': segmentLoss('teller', -1),
  'the end of a named actor': truncation('teller'),
  'the folder of a named actor': {
    actor: 'teller',
    code: 'DATA_MISSING',
    apply: (dataDir) => remove(actorPath(dataDir, 'teller')),
  },
  'all log files of a named actor': logsLoss(['teller']),
} satisfies Record<string, Fault>;
const SAMPLE: readonly string[] = [
  'a middle file of a partition',
  'the newest file of a partition',
  'the end of a named actor',
  'the folder of a named actor',
] satisfies (keyof typeof FAULTS)[];

/** Returns a running system with `ALL` its state, and a way to start others. */
async function filled(t: Test, fsync = true) {
  const starter = starterOf(t, MODULES);
  const folder = projectWith(t, {});
  const dataDir = join(folder, 'data');
  const start = (module = 'bank', options = {}): Promise<Bank> => {
    return starter(module, { dataDir, fsync, threads: 1, ...options });
  };
  const bank = await start();
  await addNotes(bank, KEYS);
  await addNotes(bank, OTHER_KEYS, 1);
  await addTellerNotes(bank, ALL.notes);
  const countsAfterStart = async (options = {}) => {
    await using next = await start('bank', options);
    return await countsOf(next);
  };
  return { bank, dataDir, copy: join(folder, 'copy'), start, countsAfterStart };
}

function replace(directory: string, source: string): void {
  rmSync(directory, { recursive: true, force: true });
  // The lock is a socket, and a running system deletes temporary files in the background.
  const filter = (path: string): boolean =>
    !/[\da-f]{16}\.tmp$/.test(path) && !statSync(path).isSocket();
  cpSync(source, directory, { recursive: true, filter });
}

function contentsOf(dataDir: string): string[] {
  const names = readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).sort();
  return names.map((name) => {
    const path = join(dataDir, name);
    const bytes = statSync(path).isFile() ? readFileSync(path) : '';
    return `${name} ${createHash('sha1').update(bytes).digest('hex')}`;
  });
}

async function refusalOf(attempt: Promise<unknown>): Promise<Error> {
  return attempt.then(
    () => new Error('the start was not refused'),
    (error) => error,
  );
}

function followRemedy({ message }: Error): void {
  for (const path of message.split('directory:\n')[1]?.split('\n') ?? []) remove(path.trim());
}

for (const fsync of firstOrAll([true, false])) {
  scaledTest(`a lost file refuses the start, and the remedy works (fsync ${fsync})`, async (t) => {
    const { bank, dataDir, copy, start, countsAfterStart } = await filled(t, fsync);
    await bank.close();
    renameSync(dataDir, copy);
    for (const [what, { actor, code, apply }] of Object.entries<Fault>(FAULTS)) {
      if (fsync ? !isSelected(what, SAMPLE) : what.startsWith('the end')) continue;
      replace(dataDir, copy);
      const lost = apply(dataDir);
      const before = contentsOf(dataDir);
      const error = await refusalOf(start());
      t.match(error, { code: 'ACTOR_FAILED', message: lost, cause: { code } }, what);
      t.same(contentsOf(dataDir), before, 'no file has changed');
      followRemedy(error);
      const counts = await countsAfterStart({ shareThreads: true });
      if (actor === FIRST) t.ok(counts.members < ALL.members && counts.notes === ALL.notes);
      else t.equal(counts.members, ALL.members);
      t.same(await countsAfterStart({ shareThreads: true }), counts, 'the remedy lasts');
    }
  });
}

scaledTest('a lost file refuses a restart, until it is put back', async (t) => {
  const { bank, dataDir, copy } = await filled(t);
  for (const [what, { actor, code, apply }] of Object.entries<Fault>(FAULTS)) {
    if (!isSelected(what, SAMPLE)) continue;
    const name = actor === FIRST ? 'account' : actor;
    const actors = actor === FIRST ? partitionsOf(name) : [name];
    await bank.kill(name);
    for (const it of actors) replace(actorPath(copy, it), actorPath(dataDir, it));
    const lost = apply(dataDir);
    const error = await refusalOf(bank.restart(name));
    t.match(error, { code: 'ACTOR_FAILED', message: lost, cause: { code } }, what);
    await bank.kill(name);
    for (const it of actors) replace(actorPath(dataDir, it), actorPath(copy, it));
    await bank.restart(name);
    t.same(await countsOf(bank), ALL);
  }
});

test('a refused start keeps the writes that only the journal has', async (t) => {
  const { bank, dataDir, copy, start } = await filled(t);
  const newest = segmentsOf(dataDir, FIRST).at(-1) as string;
  const synced = readFileSync(newest);
  await addNotes(bank, [KEYS[0] as string], 1);
  replace(copy, dataDir);
  await bank.close();
  for (const fault of [
    FAULTS['the newest file of a partition'],
    FAULTS['the folder of a partition'],
    truncation(FIRST, 0),
  ]) {
    replace(dataDir, copy);
    fault.apply(dataDir);
    await t.rejects(start(), { code: 'ACTOR_FAILED', cause: { code: fault.code } });
    // The file comes back as a power failure has left it, without the last write.
    replace(actorPath(dataDir, FIRST), actorPath(copy, FIRST));
    writeFileSync(newest, synced);
    await using next = await start();
    t.equal((await next.families.account.get(KEYS[0]).getSnapshot(FOREVER)).context.count, 2);
  }
});

test('an oldest file that was emptied and then deleted still refuses the start', async (t) => {
  const { bank, dataDir, start } = await filled(t);
  await bank.close();
  const oldest = segmentsOf(dataDir, FIRST)[0] as string;
  truncateSync(oldest);
  await t.rejects(start(), { cause: { code: 'DATA_CORRUPT' } });
  remove(oldest);
  await t.rejects(start(), { cause: { code: 'DATA_MISSING' } });
});

test('a start without any log is refused, also after a crash, until the state is retired', async (t) => {
  const { bank, dataDir, copy, start, countsAfterStart } = await filled(t);
  // A copy of the idle system is the directory after a crash, with a journal.
  replace(copy, dataDir);
  await bank.close();
  remove(join(dataDir, 'actors'));
  const refusal = { message: /cannot start 'teller', 'account'/, cause: { code: 'DATA_MISSING' } };
  await t.rejects(start('bank', { skipIncompatible: true }), refusal);

  replace(dataDir, copy);
  for (const it of ['teller', ...partitionsOf('account')]) remove(actorPath(dataDir, it));
  followRemedy(await refusalOf(start()));
  t.same(await countsAfterStart(), { members: 0, notes: 0 });
  t.notOk(existsSync(join(dataDir, 'actors/journal.0')), 'the journal of the crash is gone');
  remove(actorPath(dataDir, FIRST));
  await t.rejects(start(), { cause: { code: 'DATA_MISSING' } }, 'the new logs are checked');
});

test('unclaimed state refuses the start, unless it is skipped or retired', async (t) => {
  const { bank, dataDir, copy, start, countsAfterStart } = await filled(t);
  await bank.close();
  replace(copy, dataDir);
  const shareThreads = true;
  const cases = {
    renamed: "'account'",
    tellers: "'account', 'teller'",
    volatile: "'account', 'teller'",
  };
  for (const [module, names] of Object.entries(cases)) {
    replace(dataDir, copy);
    // Release 0.8.0 has no identities.
    if (module === 'tellers') remove(join(dataDir, 'log-ids'));
    const before = contentsOf(dataDir);
    const message = `cannot load the stored state of ${names}:`;
    const refusal = { code: 'ACTOR_FAILED', message, cause: { code: 'INCOMPATIBLE' } };
    await t.rejects(start(module), refusal, module);
    t.same(contentsOf(dataDir), before, 'no file has changed');
    const skipping = await start(module, { skipIncompatible: true, shareThreads });
    t.match(skipping.logs(), [`skipped the stored state of ${names},`]);
    await skipping.close();
    t.same(await countsAfterStart({ skipIncompatible: true, shareThreads }), ALL, 'it is kept');
    followRemedy(await refusalOf(start(module)));
    await using retired = await start(module, { shareThreads });
    t.same(retired.logs(), []);
  }
});

test('a family without members, or whose folders are deleted, may leave the module', async (t) => {
  const { bank, dataDir, copy, start } = await filled(t);
  replace(copy, dataDir);
  const { account } = bank.families;
  await Promise.all([...KEYS, ...OTHER_KEYS].map((it) => account.remove(it, FOREVER)));
  await bank.close();
  await (await start('renamed')).close();

  replace(dataDir, copy);
  const [last = '', ...others] = partitionsOf('account').map((it) => actorPath(dataDir, it));
  others.map(remove);
  await t.rejects(start('renamed'), { cause: { code: 'INCOMPATIBLE' } });
  remove(last);
  await t.resolves(start('renamed'));
});

test('a directory with all its state starts', async (t) => {
  const { bank, dataDir, start, countsAfterStart } = await filled(t);
  await bank.close();
  const oldest = segmentsOf(dataDir, 'teller')[0] as string;
  renameSync(oldest, `${dataDir}-segment`);
  await t.rejects(start(), { cause: { code: 'DATA_MISSING' } }, 'any file may have a message');
  renameSync(`${dataDir}-segment`, oldest);
  for (const options of [{ threads: 3 }, { fsync: false }, { shareThreads: true }]) {
    t.same(await countsAfterStart(options), ALL, JSON.stringify(options));
  }
  remove(join(dataDir, 'log-ids'));
  t.same(await countsAfterStart(), ALL, 'without identities');

  const folder = actorPath(dataDir, FIRST);
  renameSync(folder, `${dataDir}-aside`);
  await (await start('renamed', { skipIncompatible: true })).close();
  await t.rejects(start(), { cause: { code: 'DATA_MISSING' } }, 'only a loaded family is checked');
  replace(folder, `${dataDir}-aside`);
  t.same(await countsAfterStart(), ALL);
});

test('a power failure without fsync may cost the newest files', async (t) => {
  const { bank, dataDir, copy, countsAfterStart } = await filled(t, false);
  replace(copy, dataDir);
  await bank.close();
  const path = segmentsOf(copy, FIRST)[0] as string;
  writeFileSync(path, readFileSync(path).fill(0, 8192, 12_288));
  replace(dataDir, copy);
  const counts = await countsAfterStart();
  t.equal(segmentsOf(dataDir, FIRST).length, 1);
  t.same(await countsAfterStart(), counts);
  repairIfInDoubt(actorPath(copy, FIRST), 'never');
  t.same(await countsAfterStart({ dataDir: copy }), counts, 'after a kill right after the repair');
});

test('a run without fsync that kept the identity may leave an invalid tail', async (t) => {
  const { bank, dataDir, countsAfterStart } = await filled(t);
  await bank.close();
  // Release 0.8.0 leaves these files after a power failure.
  syncMarkOf(actorPath(dataDir, 'teller')).write(false);
  const path = segmentsOf(dataDir, 'teller').at(-1) as string;
  const bytes = readFileSync(path);
  const batches = bytes.subarray(0, bytes.findLastIndex(Boolean) + 1);
  writeFileSync(path, Buffer.concat([batches, Buffer.alloc(100, 1)]));
  t.same(await countsAfterStart(), ALL);
});

test('an incarnation that has ended deletes no segment', async (t) => {
  const folder = projectWith(t, { '00000001.log': '' });
  const files = new ActorLogFiles(folder, 'partition');
  const removed = new Promise((resolve) => files.removeThen('00000001.log', resolve));
  files.close();
  await removed;
  t.ok(existsSync(join(folder, '00000001.log')));
});

test('the start mark skips a placeholder, and advances before a blocking deletion', async (t) => {
  const segments = { '00000001.log': 'x'.repeat(SEGMENT_HEADER_BYTES), '00000002.log': '' };
  const folder = join(projectWith(t, {}), 'actors', 'a');
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(segments)) writeFileSync(join(folder, name), text);
  const files = new ActorLogFiles(folder, 'partition');
  files.startRecording('always');
  t.same(startMarksIn(readdirSync(folder)), [2]);
  files.remove('00000002.log');
  files.close();
  t.same(startMarksIn(readdirSync(folder)), [3]);
});

/** Copies the data directory before each change of a name in it, as a kill would leave it. */
const COPIER = `import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  import { isMainThread } from 'node:worker_threads';
  const { DATA_DIR } = process.env;
  let count = 0;
  let isCopying = false;
  for (const name of isMainThread ? [] : ['renameSync', 'unlinkSync', 'writeFileSync']) {
    const change = fs[name];
    fs[name] = (...args) => {
      if (!isCopying && String(args[0]).startsWith(DATA_DIR)) copy(DATA_DIR + '-' + count++);
      return change(...args);
    };
  }
  syncBuiltinESMExports();
  function copy(target) {
    isCopying = true;
    for (const name of fs.readdirSync(DATA_DIR, { recursive: true })) {
      try {
        const isFolder = fs.statSync(DATA_DIR + '/' + name).isDirectory();
        fs.mkdirSync(target + '/' + (isFolder ? name : ''), { recursive: true });
        if (!isFolder) fs.copyFileSync(DATA_DIR + '/' + name, target + '/' + name);
      } catch {
        // The lock is a socket, and temporary files disappear in the background.
      }
    }
    isCopying = false;
  }`;

for (const fsync of [true, false]) {
  repeatTest(`a kill at any point never refuses the next start (fsync ${fsync})`, async (t) => {
    const folder = projectWith(t, {});
    const dataDir = join(folder, 'data');
    const copier = COPIER.replace('process.env', JSON.stringify({ DATA_DIR: dataDir }));
    const start = starterOf(t, { ...MODULES, copier: `${copier}\n${bankModule()}` });
    const options = { fsync, threads: 1, shareThreads: true };
    const bank = await start('copier', { ...options, dataDir });
    await addTellerNotes(bank, 30);
    // The second deletion of a partition's segment ends the load.
    while (basename(segmentsOf(dataDir, FIRST)[0] as string) < '00000003.log') {
      await addNotes(bank, KEYS.slice(0, 2));
    }
    await bank.close();
    const copies = readdirSync(folder).filter((name) => name.startsWith('data-'));
    t.ok(copies.length >= 30, `${copies.length} points`);
    for (const name of copies) {
      const next = start('bank', { ...options, dataDir: join(folder, name) });
      await t.resolves(
        next.then((it) => it.close()),
        name,
      );
      remove(join(folder, name));
    }
  });
}
