/** What `conclave sim` says about the things that a search has left out. */
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { Test } from 'tap';
import { repeatTest, test } from '../../../repeats.js';
import { conclaveHere, runHere } from '../../cli/in-process.js';
import { projectWith } from '../../cli/user-project.js';

const IMPORTS = `import { defineSystem } from 'conclave/system'; import { assign, createMachine } from 'xstate';`;

const TILL = `const till = createMachine({ id: 'till', initial: 'open', states: { open: { on: { pay: 'paid' } }, paid: {} } });`;

/** The machine is in line 2. It takes one step, in which it may fail. */
const stepper = (context: string, { imports = '', guard = 'false' } = {}) => `${IMPORTS} ${imports}
  const machine = createMachine({ context: ${context}, initial: 'a', states: {
    a: { after: { 5: [{ guard: ({ context }) => ${guard}, target: 'bad' }, { target: 'good' }] } }, good: {}, bad: {} } });
  export default defineSystem({ actors: { a: { machine, persist: true } }, invariant: ({ a }) => !a.matches('bad') });`;

function simOf(t: Test, source: string, { name = 'a.mjs', files = {} } = {}) {
  const file = join(projectWith(t, { ...files, [name]: source }), name);
  const sim = (...words: string[]) => conclaveHere(['sim', file, ...words]);
  const json = async (...words: string[]) => JSON.parse((await sim(...words, '--json')).stdout);
  return { file, sim, json };
}

test('verdicts: a system that waits for requests is not called correct', async (t) => {
  const { sim, json } = simOf(
    t,
    `${IMPORTS} ${TILL}
    export default defineSystem({ actors: { till: { machine: till } }, invariant: ({ till }) => !till.matches('paid') });`,
  );
  const stdout = /Nothing was tested.*Exhaustive: nothing was tested.*\n.*never sent: pay\n/s;
  const both = await sim();
  t.match(both, { code: 0, stdout });
  t.notMatch(both.stdout, 'holds');
  const exhaustive = { verdict: 'complete', states: 1, isIdle: true };
  t.match(await json('--exhaustive'), { isIdle: true, unsent: ['pay'], exhaustive });
  t.match(await json('--path', 'i0'), { isIdle: false, unsent: [] });
});

repeatTest('verdicts: a value from the load rules out "complete", and has its line', async (t) => {
  const imports = "import { randomInt } from 'node:crypto'; import { LUCK } from './luck.mjs';";
  // The line comes from a stack trace, which a module may have turned off.
  const files = { 'luck.mjs': 'Error.stackTraceLimit = 0; export const LUCK = Math.random();' };
  const source = stepper('{ luck: LUCK, day: new Date().getDay(), id: randomInt(9) }', { imports });
  const sampled = [/Math.random.*luck.mjs:1/, /clock.*a.m[jt]s:2/, /crypto.*a.m[jt]s:2/];
  for (const name of ['a.mjs', 'a.mts']) {
    const { exhaustive } = await simOf(t, source, { name, files }).json('--exhaustive');
    t.match(exhaustive, { verdict: 'finished', sampled }, name);
  }
  // The compiler of TypeScript reads the clock too.
  const plain = await simOf(t, stepper('{}'), { name: 'a.mts' }).json('--exhaustive');
  t.match(plain.exhaustive, { verdict: 'complete', sampled: [] });
});

test("verdicts: the simulator sets Node's random functions and clocks", async (t) => {
  const imports = "import node, { randomUUID, randomBytes, randomInt } from 'node:crypto';";
  const values = `[randomUUID(), node.randomUUID(), crypto.randomUUID(), randomBytes(9), randomInt(5, 1e9),
    node.getRandomValues(new Uint32Array(2)), node.randomFillSync(new Uint16Array(6), 1, 4)]`;
  const guard =
    'new Set(context.ids.map(String)).size < 7 || !/^0,.*[1-9].*,0$/.test(context.ids[6])';
  const { json } = simOf(t, stepper(`() => ({ ids: ${values} })`, { imports, guard }));
  t.match((await json('--exhaustive')).exhaustive, { verdict: 'finished', sampled: [/crypto/] });
  t.match(await json('--seed', '64'), { failures: [] });
  const clocks = ['process.uptime()', 'process.hrtime()[0]', 'process.hrtime.bigint() / 10n ** 9n'];
  const isLate = clocks.map((it) => `${it} > 86400`).join(' && ');
  const late = await simOf(t, stepper('{}', { guard: isLate })).sim('--exhaustive');
  t.match(late, { code: 1, stdout: '400 days pass' });
});

repeatTest(
  'verdicts: a terminal shows one replay command, and a pipe also the whole SEED line',
  async (t) => {
    const { file, sim } = simOf(t, stepper('{}', { guard: 'true' }));
    const { stdout } = await sim('--no-exhaustive');
    t.match(stdout, /^SEED=1 SCENARIO=.+ STEP=\d+ INVARIANT=invariant .* sim .+ --seed 1$/m);
    t.notMatch(stdout, 'hash');
    const terminal = Object.assign(new PassThrough(), { isTTY: true, columns: 100 });
    await runHere(['sim', file], terminal as never);
    const shown = await text(terminal.end());
    t.match(shown.match(/^.* sim .+ --.*/gm), [/^Replay: /]);
    t.match(shown, /SEED=1 SCENARIO=.+ STEP=\d+ INVARIANT=invariant/);
  },
);

repeatTest('verdicts: a terminal shows the command of a seed that has no story', async (t) => {
  // The story runs on a new thread, where the variable is 0 again.
  const source = stepper('{}', { imports: 'let runs = 0;', guard: '++runs > 1' });
  const terminal = Object.assign(new PassThrough(), { isTTY: true, columns: 100 });
  await runHere(['sim', simOf(t, source).file, '--jobs', '1'], terminal as never);
  const shown = await text(terminal.end());
  t.match(shown.match(/^.* sim .+ --.*/gm), [/SEED=\d+ .* --seed \d+$/]);
});

repeatTest('verdicts: a long search reports only some of its bounds', async (t) => {
  const source = `${IMPORTS}
    const on = { after: { 5: { target: 'on', reenter: true, actions: assign({ n: ({ context }) => context.n + 1 }) } } };
    const machine = createMachine({ context: { n: 0 }, initial: 'on', states: { on } });
    export default defineSystem({ actors: { a: { machine } }, faults: { crash: false } });`;
  // Each reading of this thread's clock takes a second.
  let seconds = 0;
  t.capture(performance, 'now', () => 1000 * seconds++);
  const { stdout, stderr } = await simOf(t, source).sim('--exhaustive', '--budget', '0.005');
  const bounds = Number(/up to (\d+) timeouts/.exec(stdout)?.[1]);
  const lines = stderr.match(/has finished bound/g)?.length ?? 0;
  t.ok(
    lines > 0 && lines <= seconds / 15 && lines < bounds / 4,
    `${lines} lines, ${bounds} bounds`,
  );
});

repeatTest('verdicts: a file with one plain machine says what was checked', async (t) => {
  const source = `${IMPORTS} ${TILL} export { till };`;
  const stdout = /only that no step throws: 'till' ran as a durable workflow.*defineSystem/s;
  t.match(await simOf(t, source).sim('--seed', '1'), { code: 0, stdout });
  const checked = await simOf(t, `${source} export const invariant = () => true;`).sim(
    '--seed',
    '1',
  );
  t.notMatch(checked.stdout, 'only that');
});
