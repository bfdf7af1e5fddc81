import { statSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'tap';
import { createMachine } from 'xstate';
import { Output } from '../../../src/tools/cli/output.js';
import { SystemLog } from '../../../src/tools/cli/system-log.js';
import { until } from '../../until.js';
import { projectWith } from './user-project.js';

test('a flood of steps is counted, and hides neither an emitted event nor the last state', (t) => {
  const lines: string[] = [];
  const stream = { write: (text: string) => lines.push(text) } as never;
  const settings = { json: false, quiet: false, verbose: false, plain: true };
  const output = new Output({ stdout: stream, stderr: stream, env: {} }, settings);
  const log = new SystemLog('app.ts', { actors: ['a'], families: [] }, output, {
    onEnd: () => t.fail('the actor has not finished'),
    onException: () => {},
  });
  const machine = createMachine({});
  for (let n = 1; n <= 900; n++)
    log.snapshot('a', machine.resolveState({ value: {}, context: { n } }));
  log.emitted('a', { type: 'clear\u001b[2J' });
  log.close();
  t.match(lines.slice(199), [
    /n 200/,
    /emits clear/,
    /700 steps not shown/,
    /n 900/,
    /Last/,
    /n 900/,
  ]);
  t.notOk(lines.join('').includes('\u001b'), 'control characters are escaped');
  t.end();
});

test('after an edit, a restart names the error in the file, or the edited code', async (t) => {
  const folder = projectWith(t, {
    'app.js': "import './part.js';\n",
    'part.js': '',
  });
  const lines: string[] = [];
  const stream = { write: (text: string) => lines.push(text) } as never;
  const settings = { json: false, quiet: false, verbose: false, plain: true };
  const output = new Output({ stdout: stream, stderr: stream, env: {} }, settings);
  const file = relative('.', join(folder, 'app.js'));
  const written = statSync(join(folder, 'part.js')).ctimeMs;
  await until(() => Date.now() > written);
  const log = new SystemLog(file, { actors: ['a'], families: [] }, output, {
    onEnd: () => {},
    onException: () => {},
  });
  const loaded = { type: 'log', event: 'module_loaded', actor: 'a', level: 'debug' } as never;
  log.event(loaded);
  t.same(lines, []);

  const startedMs = Date.now();
  await until(() => {
    writeFileSync(join(folder, 'part.js'), '\nconst states = {,');
    return statSync(join(folder, 'part.js')).ctimeMs > startedMs;
  });
  const death = { cause: 'failed', error: new SyntaxError('Unexpected token') } as const;
  death.error.stack = 'SyntaxError: Unexpected token';
  log.event({ type: 'exited', actor: 'a', incarnation: 2, death, restartInMs: 50 });
  log.event(loaded);
  t.match(lines, [
    /a crashed: Unexpected token.*part\.js:2/s,
    /a now runs the edited.*part\.js\./s,
  ]);
  log.close();
});
