/** Deploys of edited code over stored members, on real threads. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { checkDeploy, type ListedMember, startSystem } from '../../../src/services/system/index.js';
import { ROOT } from '../../docs/documents.js';
import { examplesOf } from '../../docs/examples.js';
import { isSelected, scaledTest, test } from '../../repeats.js';
import { projectWith } from '../../tools/cli/user-project.js';
import { bookingModule, EDITS, MEMBERS, NEW_FIELD } from './booking.js';
import { FOREVER, starterOf } from './module-project.js';

file.setTimeout(300_000);

type Start = ReturnType<typeof starterOf>;
type Started = Awaited<ReturnType<Start>>;

/** Returns the function that starts the modules, after the first one has stored its members. */
async function withMembers(t: Test, modules: Record<string, string>): Promise<Start> {
  const start = starterOf(t, { first: bookingModule(), ...modules });
  const system = await start('first');
  for (const [key, types] of Object.entries(MEMBERS)) {
    for (const type of types) await system.families.booking.get(key).send({ type }, FOREVER);
  }
  await system.close({ finishPromises: false });
  return start;
}

/** The state of each member, by key. It closes the system. */
async function statesIn(system: Started): Promise<Record<string, string>> {
  const members = await system.families.booking.list({ limit: 99, ...FOREVER });
  await system.close({ finishPromises: false });
  return Object.fromEntries(members.map((it: ListedMember) => [it.key, it.state]));
}

const STORED = Object.fromEntries(Object.keys(MEMBERS).map((it) => [it, it]));
const isIncompatible = (error: Error) => (error.cause as { code: string }).code === 'INCOMPATIBLE';

const SAMPLE = ['change a timer', 'add an invoke', 'rename a state'];

for (const edit of EDITS.filter(({ name }) => isSelected(name, SAMPLE))) {
  scaledTest(`deploys: a booking service can ${edit.name}, and go back`, async (t) => {
    const { forward, back, renamed } = edit;
    const start = await withMembers(t, {
      edited: bookingModule(edit),
      migrating: bookingModule(edit, forward?.remedy),
      back: bookingModule(undefined, back?.remedy),
    });
    if (forward !== undefined) {
      const error = await start('edited').catch((it) => it);
      t.match(error, { code: 'ACTOR_FAILED', message: forward.error });
      t.ok(isIncompatible(error));
      t.same(await statesIn(await start('first')), STORED, 'the earlier code still starts');
    }
    const system = await start('migrating');
    const { invokes } = await system.families.booking.get('paying').inspect(FOREVER);
    t.match(invokes, [{ id: 'charge', input: { euros: 5 } }], 'the payment continues');
    t.same(await statesIn(system), { ...STORED, ...renamed });
    t.same(system.logs(), []);
    if (back !== undefined) await t.rejects(start('first'), back.error);
    t.same(await statesIn(await start('back')), { ...STORED, ...(!back && renamed) });
  });
}

test('deploys: a new field gets its initial value, and a new version binds it', async (t) => {
  const start = await withMembers(t, {
    edited: bookingModule(NEW_FIELD),
    migrating: bookingModule(NEW_FIELD, 'value, context', '2'),
    back: bookingModule(undefined, 'value, context'),
  });
  const system = await start('edited');
  const held = system.families.booking.get('held');
  await held.send({ type: 'pay' }, FOREVER);
  t.same((await held.getSnapshot(FOREVER)).context, { attempts: 1, seats: 1 });
  await system.close({ finishPromises: false });
  t.same(system.logs(), []);
  await statesIn(await start('migrating'));
  await t.rejects(start('first'), /it has the version '2'/);
  t.same(await statesIn(await start('back')), { ...STORED, held: 'paying' });
});

const counters = (version: string, migrate = '', states = 'a: {}') => `
const counter = createMachine({
  id: 'counter', version: '${version}', context: { n: 1 }, initial: 'a', states: { ${states} },
  on: { pad: { actions: assign({ pad: () => String(Math.random()).repeat(20_000) }) } },
});
const spec = { machine: counter, persist: true, ${migrate && `migrate: ${migrate}`} };
const relay = createMachine({ on: { tell: { actions: sendTo(member('many', 'old'), { type: 'pad' }) } } });
export default defineSystem({
  actors: { one: spec, relay: { machine: relay, persist: false } }, families: { many: { ...spec, membersMax: 20 } },
});`;
const TO_CENTS = '({ value, context }) => ({ value, context: { n: 100 * context.n } })';

test('deploys: no state is migrated unless all fit, and none twice', async (t) => {
  const start = starterOf(t, {
    euros: counters('1'),
    faulty: counters('2', `(it) => it.id === '7' ? undefined : (${TO_CENTS})(it)`),
    cents: counters('2', TO_CENTS),
  });
  const keys = Array.from({ length: 12 }, (_, at) => String(at));
  const amounts = async ({ actors, families }: Started) => {
    const refs = [actors.one, ...keys.map((it) => families.many.get(it))];
    const snapshots = await Promise.all(refs.map((it) => it.getSnapshot(FOREVER)));
    return [...new Set(snapshots.map((it) => it.context.n))];
  };
  let system = await start('euros');
  for (const key of keys) await system.families.many.get(key).send({ type: 'x' }, FOREVER);
  await system.close();
  await t.rejects(start('faulty'), /cannot load 1 of its members: '7'.*migrate returned no state/s);
  system = await start('euros');
  t.same(await amounts(system), [1]);
  await system.close();
  system = await start('cents');
  // These crashes may come before or after the results are on disk.
  await Promise.all([system.restart('many'), system.restart('one')]);
  t.same(await amounts(system), [100]);
  await system.close({ drainMs: 0 });
  t.same(await amounts(await start('cents')), [100]);
});

test('deploys: skipIncompatible keeps the members that do not fit, and refuses their calls', async (t) => {
  const withOld = counters('1', '', "a: { on: { age: 'old' } }, old: {}");
  const start = starterOf(t, { first: withOld, second: counters('1') });
  let system = await start('first');
  for (const key of ['old', 'other']) await system.families.many.get(key).send({ type: 'age' });
  await system.close();
  system = await start('second', { skipIncompatible: true });
  const { many } = system.families;
  const old = many.get('old');
  const refusal = { code: 'INCOMPATIBLE', message: /'many#old' does not fit.*'old' was removed/ };
  await t.rejects(old.send({ type: 'pad' }, FOREVER), { ...refusal, reason: 'ignored' });
  await t.rejects(old.ask({ type: 'pad' }, FOREVER), refusal);
  for (const call of ['getSnapshot', 'inspect', 'retry'])
    await t.rejects(old[call](FOREVER), refusal);
  await t.rejects(
    old.waitFor(() => true),
    refusal,
  );
  await system.actors.relay.send({ type: 'tell' }, FOREVER);
  // Each partition compacts its log, and the two members use up the family's last places.
  for (let round = 0; round < 4; round++) {
    for (let key = 0; key < 18; key++) await many.get(`${key}`).send({ type: 'pad' }, FOREVER);
  }
  await t.rejects(many.get('extra').send({ type: 'pad' }, FOREVER), { code: 'LIMIT' });
  await system.restart('many');
  t.match(system.logs(), [
    /'many' starts without 2 of its members.*'old' was removed/,
    /dropped 'pad' from 'relay': the member 'many#old' does not fit/,
  ]);
  await many.remove('other', FOREVER);
  t.match(await many.list({ status: 'incompatible', ...FOREVER }), {
    length: 1,
    0: { key: 'old' },
  });
  const dataDir = join(projectWith(t, {}), 'backup');
  await system.backup(dataDir, FOREVER);
  await system.close();
  const restored = await start('first', { dataDir });
  t.equal((await restored.families.many.get('old').getSnapshot(FOREVER)).value, 'old');
  await restored.close();
  const { families } = await start('first');
  t.match(await families.many.get('old').getSnapshot(FOREVER), { value: 'old', context: { n: 1 } });
  t.equal(await families.many.get('other').getSnapshot(FOREVER), undefined);
});

test("checkDeploy: it predicts the guide's deploy, and changes nothing", async (t) => {
  const guide = readFileSync(join(ROOT, 'docs/guides/actor-applications.md'), 'utf8');
  const files = Object.fromEntries(examplesOf(guide).files);
  const first = `${files['shop.js']}`;
  const renamed = first.replace(/\bopen\b/g, 'unpaid');
  const added = first.replace('items: []', 'items: [], attempts: 0');
  const second = `import { migrate } from './migrate.js';\n${renamed}`
    .replaceAll('items', 'lines')
    .replace("initial: 'unpaid',", "initial: 'unpaid', version: '2', entry: () => process.exit(3),")
    .replace('machine: order,', 'machine: order, migrate,');
  const cwd = projectWith(t, {
    ...files,
    'package.json': '{ "type": "module" }',
    'old-shop.js': first,
    'shop.js': second,
    'renamed.js': renamed,
    'added.js': added,
    'volatile.js': first.replace('machine: stock, persist: true', 'machine: stock, persist: false'),
  });
  const backup = join(cwd, 'backups/monday');
  const dataDir = join(cwd, 'data');
  {
    await using system = await startSystem({ module: join(cwd, 'old-shop.js'), dataDir });
    for (let key = 0; key < 12; key++) {
      await system.families['order']?.get(`${key}`).send({ type: 'add', name: 'tea' }, FOREVER);
    }
    await system.backup(backup, FOREVER);
  }
  const contents = () =>
    readdirSync(backup, { recursive: true, withFileTypes: true }).map((it) => {
      return it.isFile() ? readFileSync(join(it.parentPath, it.name), 'base64') : it.name;
    });
  const before = contents();
  const check = (name: string, path = backup) =>
    checkDeploy({ module: join(cwd, name), backup: path });
  const printed = execFileSync(process.execPath, ['check.js'], { cwd, encoding: 'utf8' });
  t.equal(printed, '12 of 13 change, and 0 do not fit\n');
  const unchanged = { total: 13, upgraded: 0, broken: 0, examples: [], warnings: [] };
  t.same(await check('old-shop.js'), unchanged);
  const refusal = {
    code: 'INCOMPATIBLE',
    machine: 'order',
    id: /^\d+$/,
    message: /'open' was removed/,
  };
  const refused = await check('renamed.js');
  t.match(refused, { broken: 12, examples: { length: 10, 0: refusal } });
  t.match(JSON.parse(JSON.stringify(refused)).examples[0], refusal);
  writeFileSync(join(cwd, 'shop.js'), renamed);
  const reasons = execFileSync(process.execPath, ['check.js'], { cwd, encoding: 'utf8' });
  t.match(reasons, /12 do not fit\ncannot load .*'open' was removed/);
  t.match(await check('added.js'), { upgraded: 12, broken: 0, warnings: [] });
  t.match(await check('volatile.js'), { broken: 1, examples: [{ machine: 'stock', id: 'stock' }] });
  t.same(contents(), before);
  await t.rejects(check('shop.js', dataDir), { code: 'USAGE', message: /found no backup/ });
  writeFileSync(join(backup, 'actors/extra'), '');
  await t.rejects(check('shop.js'), { code: 'DATA_CORRUPT' });
});

test('deploys: one process checks and starts a module as it is after an edit', async (t) => {
  const machineWith = (state: string) => `import { createMachine } from 'xstate';
    export const machine = createMachine({ initial: '${state}', states: { ${state}: {} } });`;
  const folder = projectWith(t, {
    'machine.mjs': machineWith('open'),
    'shop.mjs': `import { defineSystem } from 'conclave/system';
      import { machine } from './machine.mjs';
      export default defineSystem({ actors: { shop: { machine, persist: true } } });`,
  });
  const [module, backup] = ['shop.mjs', 'backup'].map((it) => join(folder, it)) as [string, string];
  {
    await using system = await startSystem({ module, dataDir: join(folder, 'data') });
    await system.actors['shop']?.getSnapshot(FOREVER);
    await system.backup(backup);
  }
  t.match(await checkDeploy({ module, backup }), { broken: 0 });
  writeFileSync(join(folder, 'machine.mjs'), machineWith('closed'));
  t.match(await checkDeploy({ module, backup }), { broken: 1 });
});
