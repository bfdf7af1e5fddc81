/** `conclave run` without a terminal. `viz/user-system.system.test.ts` tests its live view. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { repeatTest, test } from '../../repeats.js';
import { AWKWARD_SYSTEM } from '../viz/awkward-system.js';
import { conclave } from './child.js';
import { conclaveHere } from './in-process.js';
import { projectWith } from './user-project.js';

const systemWith = (config: string): string => `import { defineSystem } from 'conclave/system';
import { createMachine } from 'xstate';
export default defineSystem({ actors: { a: { machine: createMachine(${config}) } } });`;

test('run exits when all actors have finished, and --data keeps their state', async (t) => {
  const cwd = projectWith(t, { 'app.ts': `${AWKWARD_SYSTEM}\nconsole.log('not JSON');` });
  const words = ['run', 'app.ts', '--data', 'data', '--no-http'];
  const first = await conclave([...words, '--json'], { cwd });
  t.equal(first.code, 0, first.stderr);
  const lines = first.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  t.same(lines.find(({ type }) => type === 'emit').event, { type: 'result', sum: '2' });
  const last = lines.filter(({ type }) => type === 'last').map(({ value }) => value);
  t.same(last, ['served', 'answered', 'answered', 'over']);
  const second = await conclave([...words, '--duration', '0'], { cwd });
  t.match(second.stdout, /Last states:\n +coordinator +served \(answers 2.*\n +g1n1 +idle/);
});

test('run --data refuses an actor that does not set persist', async (t) => {
  const cwd = projectWith(t, { 'app.mjs': systemWith('{}') });
  const result = await conclave(['run', 'app.mjs', '--data', 'data', '--no-http'], { cwd });
  t.match(result, { code: 2, stderr: /'persist' is missing for 'a'/ });
});

test('run exits with 1 and the line when an actor keeps crashing', async (t) => {
  const cwd = projectWith(t, {
    'app.mjs': systemWith('{ after: { 1: { actions: () => oops } } }'),
  });
  const { code, stderr } = await conclave(['run', 'app.mjs', '--no-http'], { cwd });
  t.equal(code, 1);
  t.match(stderr, /oops is not defined.*app\.mjs:3/s);
});

repeatTest(
  'run prints each change of state of an actor that is busy with other steps',
  async (t) => {
    const cwd = projectWith(t, {
      'app.mjs': `import { defineSystem, peer } from 'conclave/system';
    import { createMachine, sendTo } from 'xstate';
    const round = [...Array(1000).fill('noise'), 'next'].map((type) => sendTo(peer('b'), { type }));
    const a = createMachine({ entry: [...round, ...round], initial: 'done', states: { done: { type: 'final' } } });
    const states = { one: { on: { next: 'two' } }, two: { on: { next: 'three' } }, three: { type: 'final' } };
    const b = createMachine({ initial: 'one', states });
    export default defineSystem({ actors: { a: { machine: a }, b: { machine: b } } });`,
    });
    const { stdout } = await conclave(['run', 'app.mjs', '--no-http'], { cwd });
    t.match(stdout, /b +one\n.*b +two\n.*b +three\n.*Last states/s);
    t.notMatch(stdout, 'not shown');
  },
);

test('run refuses a missing file, a module without a system and contradictory flags', async (t) => {
  const file = `${projectWith(t, { 'app.mjs': 'export default 1;' })}/app.mjs`;
  t.match(await conclaveHere(['run', 'missing.ts']), { code: 2, stderr: /no file 'missing.ts'/ });
  t.match(await conclaveHere(['run', file]), { code: 1, stderr: /exports no system/ });
  t.match(await conclaveHere(['run', file, '--no-http', '--open']), { code: 2 });
});

repeatTest('run exits with 1 when the messages of a persistent actor keep throwing', async (t) => {
  const cwd = projectWith(t, {
    'app.mjs': `import { defineSystem, peer } from 'conclave/system';
    import { createMachine, sendTo } from 'xstate';
    const retry = { entry: sendTo(peer('b'), { type: 'go' }), after: { 1: { target: 'retry', reenter: true } } };
    const a = { machine: createMachine({ initial: 'retry', states: { retry } }) };
    const b = { machine: createMachine({ on: { go: { actions: () => oops } } }), persist: true };
    export default defineSystem({ actors: { a, b } });`,
  });
  const { code, stderr } = await conclave(['run', 'app.mjs', '--no-http', '--share-threads'], {
    cwd,
  });
  t.equal(code, 1);
  t.match(stderr, /b: the event 'go' from 'a' threw.*oops is not defined.*app\.mjs:5/s);
});

test('run warns of a dead letter, and of a gap after a receiver has lost its data', async (t) => {
  const cwd = projectWith(t, {
    'app.mjs': `import { defineSystem, peer } from 'conclave/system';
    import { createMachine, sendTo } from 'xstate';
    const on = { 'conclave.restored': { actions: sendTo(peer('b'), { type: 'go' }) } };
    const a = { machine: createMachine({ entry: sendTo(peer('b'), { type: 'fail' }), on }), persist: true };
    const b = { machine: createMachine({ on: { fail: { actions: () => oops } } }), persist: true };
    export default defineSystem({ actors: { a, b } });`,
  });
  const words = 'run app.mjs --no-http --share-threads --duration 0 --data data'.split(' ');
  t.match((await conclave(words, { cwd })).stderr, /b: .*'fail'.*dead letter/);
  for (const path of ['actors/b', 'log-ids/b.actor']) {
    rmSync(join(cwd, 'data', path), { recursive: true });
  }
  t.match((await conclave(words, { cwd })).stderr, /b: 'b' has older data than before/);
});

test('run keeps a family running, and finishes its messages at the end', async (t) => {
  const cwd = projectWith(t, {
    'app.mjs': `import { defineSystem, keyOf, member } from 'conclave/system';
    import { createMachine, enqueueActions } from 'xstate';
    const pass = enqueueActions(({ self, enqueue }) => {
      const next = self.id === 'a' ? 1 : Number(keyOf(self)) + 1;
      if (next <= 20) enqueue.sendTo(member('node', String(next)), { type: 'go' });
    });
    const machine = createMachine({ initial: 'over', states: { over: { entry: pass, type: 'final' } } });
    export default defineSystem({ actors: { a: { machine } }, families: { node: { machine } } });`,
  });
  const words = ['run', 'app.mjs', '--no-http', '--threads', '2', '--duration', '0'];
  const { code, stdout, stderr } = await conclave(words, { cwd });
  t.equal(code, 0);
  t.match(stdout, /node#20 +over.*Last states:\n +a +over\n +node +20 members: 20 over/s);
  t.notMatch(stderr, /have finished/);
});

repeatTest(
  'run stops cleanly on Ctrl-C while the module loads, or while the threads start',
  async (t) => {
    const places = { process: 'isMainThread', threads: '!isMainThread' };
    for (const [name, condition] of Object.entries(places)) {
      const cwd = projectWith(t, {
        'app.mjs': `${systemWith('{}')}
      import { writeFileSync } from 'node:fs';
      import { isMainThread } from 'node:worker_threads';
      if (${condition}) await new Promise(() => setInterval(() => writeFileSync('loading', ''), 1));`,
      });
      const killWhen = { exists: `${cwd}/loading`, signal: 'SIGINT' } as const;
      const ended = await conclave(['run', 'app.mjs', '--no-http'], { cwd, killWhen });
      t.match(
        ended,
        { code: 0, stdout: /^$/, stderr: /^(Starting .*\n)?(stopping; .*\n)?$/ },
        name,
      );
    }
  },
);
