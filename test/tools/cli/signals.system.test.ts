import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync } from 'node:fs';
import { connect } from 'node:net';
import { t as file, test } from 'tap';
import { WireClient } from '../../services/redis/wire-client.js';
import { served } from './served.js';

file.setTimeout(0);

const ROOT = new URL('../../../../', import.meta.url);
const WORDS = ['serve', '--memory', '--groups', '1', '--replicas', '1', '--port', '0', '--no-http'];

test('signals: a server with redirected output survives its terminal, as under nohup', async (t) => {
  const it = await served(WORDS.slice(1));
  t.teardown(() => it.child.kill('SIGKILL'));
  it.child.kill('SIGHUP');
  const client = new WireClient(it.port);
  t.equal(await client.ask('SET', 'k', 'v'), 'OK');
  t.equal((await it.stop('SIGTERM')).code, 0);
});

test('signals: SIGTERM to npm start ends the server, whatever shell npm has', async (t) => {
  // This one stays between npm and the command.
  const shell = t.testdir({ sh: '#!/bin/sh\neval "$2"\nexit $?\n' });
  chmodSync(`${shell}/sh`, 0o755);
  const npm = spawn('npm', ['start', `--script-shell=${shell}/sh`, '--', ...WORDS], {
    cwd: ROOT,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.teardown(() => npm.kill('SIGKILL'));
  let text = '';
  for await (const chunk of npm.stdout.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
    text += chunk;
    if (/^ready .*\n/m.test(text)) break;
  }
  const port = Number(/resp=127\.0\.0\.1:(\d+)/.exec(text)?.[1]);
  const client = connect(port, '127.0.0.1');
  await once(client, 'connect');
  client.resume();
  npm.kill('SIGTERM');
  await once(client, 'close');
  const late = connect(port, '127.0.0.1');
  t.match(await once(late, 'error'), [{ code: 'ECONNREFUSED' }]);
});
