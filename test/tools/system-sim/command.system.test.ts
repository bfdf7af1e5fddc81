import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Test } from 'tap';
import { ROOT } from '../../docs/documents.js';
import { examplesOf } from '../../docs/examples.js';
import { repeatTest, test } from '../../repeats.js';
import { conclave } from '../cli/child.js';
import { conclaveHere, runHere } from '../cli/in-process.js';
import { projectWith } from '../cli/user-project.js';

const IMPORTS = `import { defineSystem } from 'conclave/system'; import { createMachine } from 'xstate';`;
const MAIN = join(ROOT, 'dist/src/cli/main.js');
const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8');

function sim(t: Test, source: string, ...words: string[]) {
  return conclaveHere(['sim', join(projectWith(t, { 'a.mjs': source }), 'a.mjs'), ...words]);
}

test("sim: it tells the guide's story by default, and the printed command replays it", async (t) => {
  const guide = read('docs/guides/actors.md');
  const cwd = projectWith(t, { 'commit.mjs': `${examplesOf(guide).files.get('commit.js')}` });
  t.same([...new Set(guide.match(/(?<=npx conclave \w+ )\S+/g))], ['./commit.js']);
  const story = `${/```text story=commit.js\n(.*?)```/s.exec(guide)?.[1]}`;
  const found = await conclave(['sim', 'commit.mjs'], { cwd });
  t.match(found, { code: 1, stdout: story });
  t.match(found.stdout, /^Seed 4 fails.*^Violation.*^SEED=4 SCENARIO=commit.mjs STEP=/ms);
  t.match(found.stdout, /^For scripts, .* before shrinking:\nSEED=4 .* --seed 4$/m);
  const replay = `${/^Replay: conclave (.*)/m.exec(found.stdout)?.[1]}`.split(' ');
  t.match(await conclave(replay, { cwd }), { code: 1, stdout: story });
});

test("sim: it tells the README's story, and prints the replay command of a clone", async (t) => {
  const readme = read('README.md');
  const cwd = projectWith(t, { 'pay.mjs': `${examplesOf(readme).files.get('pay.js')}` });
  const env = { npm_package_name: 'conclave', npm_lifecycle_event: 'start' };
  const found = await conclave(['sim', 'pay.mjs'], { cwd, env });
  t.match(found, { code: 1, stdout: `${/```text story=pay.js\n(.*?)```/s.exec(readme)?.[1]}` });
  t.match(found.stdout, /^Replay: npm start -- sim pay.mjs --path /m);
});

test("sim: the README's fix passes", async (t) => {
  const readme = read('README.md');
  const draft = `${examplesOf(readme).files.get('pay.js')}`;
  const cwd = projectWith(t, { 'pay.mjs': draft.replace(/(settled: .*)count, /, '$1') });
  const stdout = `${/```text verdict=pay.js\n(.*?)```/s.exec(readme)?.[1]}`;
  t.match(await conclave(['sim', 'pay.mjs'], { cwd }), { code: 0, stdout });
});

repeatTest('sim: a story fits a narrow terminal', async (t) => {
  const source = `${examplesOf(read('docs/guides/actors.md')).files.get('commit.js')}`;
  const file = join(projectWith(t, { 'a.mjs': source }), 'a.mjs');
  const terminal = Object.assign(new PassThrough(), { columns: 72 });
  await runHere(['sim', file, '--no-exhaustive'], terminal as never);
  const stdout = await text(terminal.end());
  const story = `${/^Shrunk.*^Violation.*?\n\n/ms.exec(stdout)?.[0]}`.split('\n');
  t.ok(story.length > 10);
  t.same(
    story.filter((line) => line.length > 72),
    [],
  );
});

test('sim: a check that throws has its line, and a missing export has a remedy', async (t) => {
  const system = `${IMPORTS}
    const system = defineSystem({ actors: { a: { machine: createMachine({}) } }, invariant: ({ b }) => b.value });`;
  const stdout = /invariant threw: Cannot read .*\(.*a\.mjs:2\)/s;
  t.match(await sim(t, `${system} export default system;`), { code: 1, stdout });
  t.match(await sim(t, system), { code: 1, stderr: /add 'export default defineSystem/ });
});

test('sim: a passing search lists the states that it never reached', async (t) => {
  const source = `${IMPORTS}
    export const machine = createMachine({ initial: 'a', states: { a: { always: 'b' }, b: { always: 'c' }, c: {}, d: {} } });
    export default defineSystem({ actors: { one: { machine }, two: { machine } } });`;
  const stdout = /only that no actor throws.*States never reached: d \(one, two\)\n20 seeds/s;
  t.match(await sim(t, source, '--seeds', '1..20'), { code: 0, stdout, stderr: 'has no checks' });
});

repeatTest(
  'sim: an exception has its line, and a failure that does not replay says so',
  async (t) => {
    const throwing = (condition: string) => `${IMPORTS} let starts = 0;
    const machine = createMachine({ entry: () => { if (${condition}) throw new Error('oops'); } });
    export default defineSystem({ actors: { a: { machine } } });`;
    t.match(await sim(t, throwing('true')), { code: 1, stderr: /a: oops \(.*a\.mjs:2\)/ });
    for (const condition of ['++starts === 20', '++starts > 20']) {
      t.match(await sim(t, throwing(condition)), { code: 1, stderr: /code is not deterministic/ });
    }
  },
);

repeatTest('sim: an unmet condition fails only the default search', async (t) => {
  const source = `${IMPORTS} const loadedAt = Date.now();
    const sometimes = { 'the clocks agree': () => Date.now() === loadedAt, never: ({ a }) => a.matches('b') };
    export default defineSystem({ actors: { a: { machine: createMachine({}) } }, sometimes });`;
  const stdout = /none\nFailure: sometimes 'never' was true in no run\n1,000 seeds, 1 failure/;
  t.match(await sim(t, source), { code: 1, stdout, stderr: "asks for the state 'b'" });
  t.match(await sim(t, source, '--seed', '1'), { code: 0, stderr: "warning: sometimes 'never'" });
});

repeatTest('sim: it names the step of an endless loop', async (t) => {
  const source = `${IMPORTS} import { existsSync } from 'node:fs';
    const loop = () => { while (!existsSync(new URL('./stop', import.meta.url))); };
    const machine = createMachine({ after: { 5: { actions: loop } } });
    export default defineSystem({ actors: { a: { machine } } });`;
  const cwd = projectWith(t, { 'a.mjs': source });
  const child = spawn(process.execPath, [MAIN, 'sim', 'a.mjs', '--seed', '3'], { cwd });
  t.teardown(() => child.kill());
  const [warning] = await once(child.stderr, 'data');
  t.match(`${warning}`, /the step of 'a' for 'after 5' has run for 3 s in seed 3/);
  writeFileSync(join(cwd, 'stop'), '');
  t.same(await once(child, 'exit'), [0, null]);
});

test("sim: a user's Scenario runs, shrinks and replays", async (t) => {
  const source = `import { defineActor } from 'conclave/actors'; import { createMachine } from 'xstate';
    const definition = defineActor(createMachine({}), { boot() {}, receive: () => [], perform: {} });
    function start({ sim }) {
      const actor = sim.spawn('a', { definition });
      sim.invariant('once', () => (actor.incarnation > 1 ? 'it restarted' : undefined));
      return { faults: { actors: ['a'], network: [] }, isDone: () => true, livenessMicros: 1 };
    }
    export const scenario = { name: 's', description: '', defaultNodes: 1, bugs: {}, start };`;
  const { stdout } = await sim(t, source, '--seeds', '1..30', '--shrink');
  t.match(stdout, /to 1 fault.*it restarted/s);
  const replay = `${/^Replay: .* (--seed .*)/m.exec(stdout)?.[1]}`.split(' ');
  t.match(await sim(t, source, ...replay), { code: 1, stdout: 'it restarted' });
});
