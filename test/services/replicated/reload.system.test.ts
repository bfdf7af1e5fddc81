/** What an edit of the state machine does to the operations that were acknowledged before it. */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { isLockName } from '../../../src/runtime/storage/directory/process-lock.js';
import { type ReplicatedMachine, startReplicated } from '../../../src/services/kv/index.js';

file.setTimeout(0);

function project(t: Test) {
  const folder = t.testdir();
  const stateMachine = join(folder, 'account.mjs');
  const warnings: string[] = [];
  const setFee = (fee: number): void => {
    const apply = `apply(amount) { return (this.total += amount - ${fee}); }`;
    const rest = 'read() { return this.total; } snapshot() { return this.total; }';
    const restore = 'restore(total) { this.total = total; }';
    writeFileSync(stateMachine, `export default class { total = 0; ${apply} ${rest} ${restore} }`);
  };
  const open = async (name = 'data'): Promise<ReplicatedMachine> => {
    const account = await startReplicated({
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
  return { stateMachine, setFee, open, copyTo, warnings };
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

test('reload: after a crash, operations since snapshot() are replayed with a warning', async (t) => {
  const { setFee, open, copyTo, warnings } = project(t);
  const account = await open();
  await account.submit(1000);
  await account.snapshot();
  await account.submit(100);
  for (const node of account.nodes) await account.kill(node);
  copyTo('crashed');
  setFee(1);
  t.same(await totals(await open('crashed')), [1099, 1099]);
  t.match(warnings, [/state machine has changed.*replayed with the new code/]);
  await account.close();
  t.match(warnings[1], /close\(\) took no complete snapshot: replicas are not running/);
});

test('reload: close() keeps the log if restore() does not reproduce the state', async (t) => {
  const { stateMachine, open } = project(t);
  const emitted = t.capture(process, 'emitWarning', () => {});
  const source = `class Sum { total = 0; add(x) { return (this.total += x); } }
    let sum = new Sum();
    export default { apply: (x) => sum.add(x), snapshot: () => sum, restore(s) { sum = s; } };`;
  writeFileSync(stateMachine, source);
  const first = await open();
  await first.submit(5);
  await first.close();
  t.match(emitted(), [{ args: [/kept the log.*restore\(\)/, { code: 'CONCLAVE_SNAPSHOT' }] }]);
  const second = await open();
  t.equal(await second.submit(1), 6);
  await second.close();
});
