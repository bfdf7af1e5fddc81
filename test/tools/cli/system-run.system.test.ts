/** `conclave run` without a terminal. `viz/user-system.system.test.ts` tests its live view. */
import { test } from 'tap';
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

test('run exits with 1 and the line when an actor keeps crashing', async (t) => {
  const cwd = projectWith(t, {
    'app.mjs': systemWith('{ after: { 1: { actions: () => oops } } }'),
  });
  const { code, stderr } = await conclave(['run', 'app.mjs', '--no-http'], { cwd });
  t.equal(code, 1);
  t.match(stderr, /oops is not defined.*app\.mjs:3/s);
});

test('run refuses a missing file, a module without a system and contradictory flags', async (t) => {
  const file = `${projectWith(t, { 'app.mjs': 'export default 1;' })}/app.mjs`;
  t.match(await conclaveHere(['run', 'missing.ts']), { code: 2, stderr: /no file 'missing.ts'/ });
  t.match(await conclaveHere(['run', file]), { code: 1, stderr: /exports no system/ });
  t.match(await conclaveHere(['run', file, '--no-http', '--open']), { code: 2 });
});
