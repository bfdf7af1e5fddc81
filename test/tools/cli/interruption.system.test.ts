import { EventEmitter } from 'node:events';
import { test } from 'tap';
import { Interruption } from '../../../src/tools/cli/interruption.js';
import { isRunByNpm } from '../../../src/tools/cli/npm-shell.js';
import { Output } from '../../../src/tools/cli/output.js';
import { until } from '../../until.js';

function listening(hasTerminal = true) {
  let nowMs = 1000;
  const source = new EventEmitter();
  const received: string[] = [];
  const interruption = new Interruption(() => nowMs);
  interruption.listen(source as unknown as NodeJS.Process, {
    hasTerminal,
    onFirst: () => received.push('first'),
    onSecond: (exitCode) => received.push(`second ${exitCode}`),
  });
  const send = (signal: string, atMs: number) => {
    nowMs = atMs;
    source.emit(signal);
  };
  return { interruption, received, send };
}

test('signals: the first aborts with its exit code, and the second exits at once', (t) => {
  const { interruption, received, send } = listening();
  t.equal(interruption.exitCode, undefined);
  t.equal(interruption.signal.aborted, false);
  send('SIGTERM', 1000);
  t.equal(interruption.exitCode, 143);
  t.match(interruption.signal.reason, { code: 'INTERRUPTED', message: 'stopped by SIGTERM' });
  t.same(received, ['first']);
  send('SIGINT', 1200);
  t.same(received, ['first', 'second 130']);
  t.equal(interruption.exitCode, 143, 'the first one says why the work ended');
  t.end();
});

test('signals: a Ctrl-C that npm forwards again counts once', (t) => {
  const { received, send } = listening();
  send('SIGINT', 1000);
  send('SIGINT', 1004);
  t.same(received, ['first']);
  send('SIGINT', 2000);
  t.same(received, ['first', 'second 130']);
  t.end();
});

test('signals: closing the terminal stops only commands that write to it, as under nohup', (t) => {
  const { interruption, received, send } = listening();
  send('SIGHUP', 1000);
  send('SIGHUP', 2000);
  t.same([interruption.exitCode, received], [129, ['first']], 'it may say so twice');
  const apart = listening(false);
  apart.send('SIGHUP', 1000);
  t.same([apart.interruption.signal.aborted, apart.interruption.isHungUp], [false, true]);
  apart.send('SIGTERM', 1001);
  t.equal(apart.interruption.exitCode, 143);
  t.end();
});

test("signals: npm's shell is monitored if it waits for this command", (t) => {
  const waits = [
    'node dist/src/cli/start.js',
    "'conclave'",
    'conclave serve --port 7000',
    'npm run build && PORT=1 ./node_modules/.bin/conclave serve | tee log',
  ];
  const others = [
    'conclave serve &',
    'conclave serve > log 2>&1 & vite',
    'node test.js',
    'pm2 start conclave',
    undefined,
  ];
  for (const script of waits) t.ok(isRunByNpm(script), script);
  for (const script of others) t.notOk(isRunByNpm(script), String(script));
  t.end();
});

test('signals: closed output aborts without an exit code', (t) => {
  const { interruption } = listening();
  interruption.abandon();
  t.equal(interruption.exitCode, undefined);
  t.match(interruption.signal.reason, { code: 'INTERRUPTED' });
  t.end();
});

test('signals: only a command that is slow to stop offers a second interrupt', async (t) => {
  const lines: string[] = [];
  const stream = { write: (text: string) => lines.push(text) } as never;
  const settings = { json: false, quiet: false, verbose: false, plain: true };
  new Output({ stdout: stream, stderr: stream, env: {} }, settings).interrupted();
  t.same(lines, []);
  await until(() => lines.length > 0);
  t.match(lines, [/interrupt again/]);
});
