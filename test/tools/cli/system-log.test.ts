import { test } from 'tap';
import { createMachine } from 'xstate';
import { Output } from '../../../src/tools/cli/output.js';
import { SystemLog } from '../../../src/tools/cli/system-log.js';

test('a flood of steps is counted, and hides neither an emitted event nor the last state', (t) => {
  const lines: string[] = [];
  const stream = { write: (text: string) => lines.push(text) } as never;
  const settings = { json: false, quiet: false, verbose: false, plain: true };
  const output = new Output({ stdout: stream, stderr: stream, env: {} }, settings);
  const log = new SystemLog('app.ts', { actors: ['a'], families: [] }, output, () =>
    t.fail('the actor has not finished'),
  );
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
