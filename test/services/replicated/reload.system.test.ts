/** What an edit of the state machine does to the operations that were acknowledged before it. */
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { isLockName } from '../../../src/runtime/storage/directory/process-lock.js';
import {
  type ReplicatedMachine,
  type ReplicatedOptions,
  startReplicated,
} from '../../../src/services/kv/index.js';
import { recover } from '../../../src/services/recovery/recover.js';
import { wouldReplay } from '../../../src/services/replicated/pending-replay.js';
import { repeatTest, test } from '../../repeats.js';
import { until } from '../../until.js';

file.setTimeout(0);

function project(t: Test) {
  const folder = t.testdir();
  const stateMachine = join(folder, 'account.cjs');
  const warnings: string[] = [];
  const setFee = (fee: number): void => writeFileSync(join(folder, 'fee.json'), String(fee));
  const writeModule = (): void => {
    const apply = 'apply(amount) { return (this.total += amount - FEE); }';
    const rest = 'read() { return this.total; } snapshot() { return this.total; }';
    const restore = 'restore(total) { this.total = total; }';
    const machine = `module.exports = class { total = 0; ${apply} ${rest} ${restore} }`;
    writeFileSync(stateMachine, `const FEE = require('./fee.json'); ${machine}`);
  };
  const open = async (name = 'data', options: Partial<ReplicatedOptions> = {}) => {
    const account = await startReplicated({
      ...options,
      stateMachine,
      dataDir: join(folder, name),
      onEvent: (event) => {
        if (event.type === 'log' && event.actor === 'replicated') warnings.push(event.message);
      },
    });
    t.teardown(() => account.close());
    return account;
  };
  /** The directory as a crash would leave it now. */
  const copyTo = (name: string): void => {
    const filter = (path: string) => !isLockName(path.split(/[/\\]/).at(-1) as string);
    cpSync(join(folder, 'data'), join(folder, name), { recursive: true, filter });
  };
  setFee(0);
  writeModule();
  return { folder, stateMachine, setFee, open, copyTo, warnings };
}

/** The total by each of two leaders. */
async function totals(account: ReplicatedMachine): Promise<unknown[]> {
  const first = await account.read();
  await account.kill(account.leader());
  return [first, await account.read()];
}

test('reload: close() keeps the acknowledged state, also of replicas that were away', async (t) => {
  const { setFee, open, warnings } = project(t);
  const account = await open();
  await account.submit(100);
  await account.kill('n1');
  await account.submit(900);
  account.network.disconnect('n2');
  await account.close();
  setFee(1);
  const edited = await open();
  t.same(await totals(edited), [1000, 1000]);
  t.equal(await edited.submit(100), 1099, 'the new code runs');
  t.same(warnings, []);
});

/** The contents of all files, by path. */
function filesIn(folder: string): Record<string, string> {
  const paths = readdirSync(folder, { recursive: true }).map((it) => join(folder, String(it)));
  const files = paths.filter((it) => statSync(it).isFile());
  return Object.fromEntries(files.map((it) => [it, readFileSync(it, 'base64')]));
}

const REFUSAL = /code has changed.*pass codeVersion: '(\w+)'$/;

test('reload: after a crash, other code starts only if it has nothing to replay', async (t) => {
  const { folder, setFee, open, copyTo, warnings } = project(t);
  const one = { replicas: 1 };
  const account = await open('data', one);
  await account.submit(1000);
  setFee(1);
  await t.rejects(account.restart('n1'), { code: 'APP', message: /was edited/ });
  await t.resolves(account.snapshot(), 'the replica still runs, and the check has the old code');
  copyTo('covered');
  t.equal(await account.submit(100), 1100);
  await account.kill('n1');
  await account.close();
  t.match(warnings, [/close\(\) took no complete snapshot: replicas are not running/]);

  const before = filesIn(join(folder, 'data'));
  const refusal = await open('data', one).then(String, ({ message }: Error) => message);
  t.match(refusal, REFUSAL);
  await t.rejects(open('data', { ...one, codeVersion: 'v2' }), { code: 'USAGE', message: REFUSAL });
  t.same(filesIn(join(folder, 'data')), before, 'a refused start changes nothing');
  const codeVersion = REFUSAL.exec(refusal)?.[1] as string;
  t.equal(await (await open('data', { ...one, codeVersion })).read(), 1099);
  t.equal(await (await open('covered', one)).submit(100), 1099);
});

repeatTest('reload: after an override, the earlier code counts as other code', async (t) => {
  const { setFee, open } = project(t);
  const keepsLog = { replicas: 1, maxRaftState: -1 };
  const first = await open('data', keepsLog);
  await first.submit(100);
  await first.close();
  setFee(1);
  const refusal = await open('data', keepsLog).then(String, ({ message }: Error) => message);
  const codeVersion = REFUSAL.exec(refusal)?.[1] as string;
  const edited = await open('data', { ...keepsLog, codeVersion });
  t.equal(await edited.submit(-29), 69);
  await edited.close();
  setFee(0);
  await t.rejects(open('data', keepsLog), { code: 'USAGE', message: refusal });
  t.equal(await (await open('data', { ...keepsLog, codeVersion })).read(), 71);
});

test('reload: recover replays operations only with their code, or its stored name', async (t) => {
  const { folder, stateMachine, setFee, open, copyTo } = project(t);
  const account = await open('data', { replicas: 1, codeVersion: 'v1' });
  await account.submit(100);
  copyTo('crashed');
  await account.close();
  const output = join(folder, 'backup');
  const run = (name: string, options = {}) => {
    return recover({ dataDir: join(folder, name), stateMachine, output, ...options });
  };
  await t.resolves(run('crashed'), 'the same files need no name');
  setFee(1);
  const refusal = { code: 'USAGE', message: /code has changed.*--code-version v1/ };
  await t.rejects(run('crashed'), refusal);
  await t.rejects(run('crashed', { codeVersion: 'v2' }), refusal);
  await t.resolves(run('crashed', { codeVersion: 'v1' }));
  await t.rejects(run('crashed', { codeVersion: 'v1', stateMachine: undefined }), /no effect/);
  await t.resolves(run('data'), 'a snapshot covers all operations');

  const path = join(folder, 'crashed', 'state-machine.json');
  const { version, sha256, isSnapshotted } = JSON.parse(readFileSync(path, 'utf8'));
  writeFileSync(path, JSON.stringify({ version, sha256, isSnapshotted }));
  await t.resolves(run('crashed'), 'a record without a name knows only the module');
  writeFileSync(stateMachine, '// edited', { flag: 'a' });
  await t.rejects(run('crashed'), { code: 'USAGE' });
  await t.resolves(run('crashed', { codeVersion: sha256.slice(0, 12) }));
  rmSync(path);
  await t.resolves(run('crashed'), 'a directory without a record');
});

test('reload: a replica that missed operations would get them with the other code', async (t) => {
  const { setFee, open, copyTo } = project(t);
  const account = await open();
  await account.kill('n1');
  await account.submit(1000);
  await account.snapshot();
  copyTo('crashed');
  setFee(1);
  await t.rejects(open('crashed'), { code: 'USAGE', message: REFUSAL });
});

repeatTest(
  'reload: a replica that crashes after an edit does not start with the other code',
  async (t) => {
    const { stateMachine } = project(t);
    const source = `let count = 0;
    const apply = (crashes) => (crashes ? setImmediate(() => process.exit(1)) && 0 : ++count);
    module.exports = { apply, snapshot: () => count, restore: (it) => (count = it) };`;
    writeFileSync(stateMachine, source);
    const errors: unknown[] = [];
    await using counter = await startReplicated({
      stateMachine,
      dataDir: join(stateMachine, '../data'),
      replicas: 1,
      onEvent: (event) => void (event.type === 'exited' && errors.push(event.death.error)),
    });
    await counter.submit(false);
    writeFileSync(stateMachine, source.replace('++', '--'));
    counter.submit(true).catch(() => {});
    await until(() => errors.length > 1);
    t.match(errors[1], { code: 'APP', message: /was edited/ });
  },
);

repeatTest(
  'reload: a record without a name knows only the module, and none knows nothing',
  async (t) => {
    const { folder, stateMachine, setFee, open, copyTo } = project(t);
    const one = { replicas: 1 };
    const account = await open('data', one);
    await account.submit(100);
    const path = join(folder, 'data', 'state-machine.json');
    const { version, sha256, isSnapshotted } = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(path, JSON.stringify({ version, sha256, isSnapshotted }));
    copyTo('unchanged');
    copyTo('edited');
    rmSync(path);
    copyTo('unrecorded');

    rmSync(join(folder, 'fee.json'));
    await t.rejects(open('unchanged', one), { code: 'APP' });
    setFee(0);
    t.equal(await (await open('unchanged', one)).read(), 100, 'the failed start recorded no name');
    writeFileSync(stateMachine, '// edited', { flag: 'a' });
    await t.rejects(open('edited', one), { message: RegExp(`'${sha256.slice(0, 12)}'$`) });
    t.equal(await (await open('unrecorded', one)).read(), 100);
  },
);

test('reload: an automatic snapshot waits until a copy of the module passes the check', async (t) => {
  const { folder, stateMachine, open, copyTo, setFee, warnings } = project(t);
  const emitted = t.capture(process, 'emitWarning', () => {});
  // A second copy in the replica's own thread would share this state.
  const source = `require('./fee.json');
    const state = (globalThis.state ??= { count: 0, owner: null, restores: 0 });
    module.exports = {
      apply(owner) { state.owner = owner; state.count++; },
      read: () => state,
      snapshot: () => ({ count: state.count, owner: state.owner }),
      restore({ count }) { state.count = count; state.restores++; },
    };`;
  writeFileSync(stateMachine, source);
  const options = { replicas: 1, maxRaftState: 1 };
  const notes = await open('data', options);
  await notes.submit('ann');
  await until(() => warnings.length > 0);
  t.match(warnings, [/keep their logs.*after restore\(\)/]);
  t.match(emitted(), [{ args: [/keep their logs/, { code: 'CONCLAVE_SNAPSHOT' }] }]);
  await t.rejects(notes.snapshot(), { code: 'APP', message: /after restore\(\)/ });
  const expected = { count: 1, owner: 'ann', restores: 0 };
  t.same(await notes.read(), expected, 'the running state is untouched');
  copyTo('kept');
  // `restores` may be 1 here: a snapshot of the initial state passes, if it precedes the operation.
  const kept = await open('kept', { replicas: 1 });
  t.has(await kept.read(), { count: 1, owner: 'ann' }, 'no snapshot has dropped the owner');

  await notes.submit(null);
  const question = { wasSnapshotted: false, ownTag: undefined };
  await until(() => !wouldReplay(join(folder, 'data'), question));
  copyTo('passed');
  setFee(1);
  const restored = await open('passed', { replicas: 1 });
  t.same(await restored.read(), { count: 2, owner: null, restores: 1 }, 'a later check passes');
});

test('reload: close() keeps the log if restore() does not reproduce the state', async (t) => {
  const { stateMachine, open } = project(t);
  const emitted = t.capture(process, 'emitWarning', () => {});
  const source = `class Sum { total = 0; add(x) { return (this.total += x); } }
    let sum = new Sum();
    module.exports = { apply: (x) => sum.add(x), snapshot: () => sum, restore(s) { sum = s; } };`;
  writeFileSync(stateMachine, source);
  const first = await open('data', { replicas: 1 });
  await first.submit(5);
  await first.close();
  t.match(emitted(), [{ args: [/kept the log.*restore\(\)/, { code: 'CONCLAVE_SNAPSHOT' }] }]);
  const second = await open('data', { replicas: 1 });
  t.equal(await second.submit(1), 6);
  await second.close();
});
