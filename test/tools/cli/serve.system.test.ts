import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { WireClient } from '../../services/redis/wire-client.js';
import { conclave } from './child.js';
import { runHere } from './in-process.js';
import { served } from './served.js';

file.setTimeout(0);

test('serve: acknowledged writes survive a clean stop', async (t) => {
  const data = join(t.testdir(), 'data');
  const one = ['--port', '0', '--groups', '1'];
  const first = await served([...one, '--data', data, '--shards', '1']);
  const [, resp, http] = /^ready resp=(\S+) http=(\S+)$/.exec(first.line) ?? [];
  t.match(resp, /^127\.0\.0\.1:\d+$/);
  t.match(http, /^http:\/\/127\.0\.0\.1:\d+\/#t=[0-9a-f]{32}$/);
  const client = new WireClient(first.port);
  t.equal(await client.ask('SET', 'k', 'v'), 'OK');
  const words = ['--port', '0', '--data', data];
  const [locked, taken] = await Promise.all([
    conclave(['serve', '--no-http', ...words]),
    conclave(['serve', '--no-http', '--memory', '--port', String(first.port), '--json']),
  ]);
  t.match(locked, { code: 1, stdout: '', stderr: /^error: .*another process|in use/ });
  t.match(taken, { code: 1, stderr: /cannot be opened: another program uses it/ });
  t.match(JSON.parse(taken.stdout), { error: { code: 'LISTEN' } });
  const ended = await first.stop('SIGTERM');
  t.same([ended.code, ended.stdout], [0, `${first.line}\n`]);
  t.match(ended.stderr, stopping);
  t.notMatch(ended.stderr, / ERROR /);
  await client.closed();

  const second = await served([...words, '--json', '--no-http']);
  t.same(JSON.parse(second.line), { resp: `127.0.0.1:${second.port}` });
  const again = new WireClient(second.port);
  t.equal(await again.ask('GET', 'k'), 'v');
  t.equal(await again.ask('INCR', 'n'), 1);
  t.equal((await second.stop('SIGINT')).code, 0);

  const [replicas, shards] = await Promise.all([
    conclave(['serve', '--no-http', ...words, '--replicas', '5']),
    conclave(['serve', '--no-http', ...words, '--shards', '2']),
  ]);
  t.match(replicas, { code: 2, stderr: /has --replicas 3, not 5.*conclave admin add-rep/ });
  t.match(shards, { code: 2, stderr: /has --shards 1, not 2/ });
  const third = await served([...words, '--replicas', '3']);
  const last = new WireClient(third.port);
  t.equal(await last.ask('INCR', 'n'), 2);
  const stop = await conclave(['admin', '--port', String(third.port), 'stop']);
  t.match(stop, { code: 0, stdout: 'done\n' });
  t.match(await third.ended(), { code: 0 }, 'as an operator does where there are no signals');
});

const stopping = /stopping; interrupt again to exit immediately\n.*\[stopped\] server: stopped\n$/s;

const serveHere = (words: readonly string[]) => runHere(['serve', '--no-http', ...words]);

test('serve: invalid options are refused with advice', async (t) => {
  const dir = t.testdir({ empty: '\n', config: '{"prot": 1}', list: '[]', bad: '{"port": "x"}' });
  const at = (name: string): string => join(dir, name);
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [['--groups', '0'], /--groups must be a whole number from 1 to 64/],
    [['--http-port', '0'], /which --no-http disables/],
    [['--allow-faults'], /which --no-http disables/],
    [['--memory', '--data', dir], /--memory and --data cannot be combined/],
    [['--memory', '--host', '0.0.0.0'], /reached from other machines: give a password/],
    [['--memory', '--password-file', at('empty')], /first line of the password file .* is empty/],
    [['--memory', '--port', '65536'], /--port must be a whole number from 0 to 65535/],
    [['--config', at('config')], /has an unknown option 'prot'/],
    [['--config', at('list')], /not a JSON object/],
    [['--config', at('bad')], /--port must be a whole number/],
  ];
  for (const [words, message] of cases) {
    await t.rejects(serveHere(words), { code: 'USAGE', message }, words.join(' '));
  }
  const missing = serveHere(['--memory', '--password-file', at('none')]);
  await t.rejects(missing, { code: 'INPUT', message: /cannot read the password file/ });
});

test('serve: reads a config file, and requires the password', async (t) => {
  const dir = t.testdir({ secret: 'open sesame\nrest\n' });
  const config = join(dir, 'options.json');
  const options = {
    port: 0,
    memory: true,
    groups: 1,
    replicas: 1,
    'password-file': join(dir, 'secret'),
  };
  // As some editors save it, with a mark of the byte order.
  writeFileSync(config, `\ufeff${JSON.stringify(options)}\r\n`, 'utf16le');
  const it = await served(['--config', config, '--replicas', '3']);
  const client = new WireClient(it.port);
  const refused = new Error('NOAUTH Authentication required.');
  t.same(await client.ask('GET', 'k'), refused);
  t.same(await client.ask('CONCLAVE.STATUS'), refused);
  t.match(await client.ask('AUTH', 'wrong'), { message: /^WRONGPASS / });
  t.match(await client.ask('HELLO', '3', 'AUTH', 'default', 'wrong'), { message: /^WRONGPASS / });
  t.equal(await client.ask('AUTH', 'open sesame'), 'OK');
  t.equal(await client.ask('GET', 'k'), null);
  const status = JSON.parse(String(await client.ask('CONCLAVE.STATUS')));
  t.equal(status.groups[0].replicas.length, 3, 'the command line has precedence');
  const guesser = new WireClient(it.port);
  for (let at = 0; at < 5; at++) guesser.send('AUTH guess\r\n');
  guesser.send('AUTH "open sesame"\r\n');
  const said = await guesser.closed();
  t.equal(said, '-WRONGPASS invalid username-password pair or user is disabled.\r\n'.repeat(5));
  const ended = await it.stop('SIGTERM');
  t.equal(ended.code, 0);
  t.notMatch(ended.stdout + ended.stderr, /sesame|guess/);
});
