/**
 * Real clients: `redis-cli` and `redis-benchmark`, of Debian's `redis-tools`. Those of Node
 * programs are in `libraries.extended.test.ts`.
 */
import { execFile, execFileSync } from 'node:child_process';
import { promisify } from 'node:util';
import { t as file } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { repeatTest, test } from '../../repeats.js';

file.setTimeout(0);

const run = promisify(execFile);

function hasTools(): boolean {
  try {
    execFileSync('redis-benchmark', ['--version']);
    return true;
  } catch {
    return false;
  }
}

const skip = hasTools() ? false : 'redis-cli and redis-benchmark are not installed (redis-tools)';

test('clients: redis-cli in both protocols, and its pipe mode', { skip }, async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0, password: 'secret' });
  t.teardown(() => server.close());
  const cli = async (...words: string[]): Promise<string> => {
    const { stdout } = await run('redis-cli', ['-p', String(server.port), ...words], {
      env: { ...process.env, REDISCLI_AUTH: 'secret' },
    });
    return stdout;
  };
  t.equal(await cli('set', 'k', 'v\n'), 'OK\n');
  t.equal(await cli('get', 'k'), 'v\n\n');
  t.equal(await cli('-3', 'mget', 'k', 'none'), 'v\n\n\n');
  t.match(await cli('-3', 'hello', '3'), /^server redis\n(.*\n)*proto 3\n/);
  t.match(await cli('info', 'server'), /redis_version:7/);
  t.equal(await cli('--raw', 'nothing', 'x', '0').catch(() => 'failed'), UNKNOWN);
  t.match(await cli('--scan'), /^k\n$/);
  t.match(await cli('--bigkeys'), /Biggest string found/);
  const lines = Array.from({ length: 300 }, (_, at) => `SET p${at} ${at}\r\n`).join('');
  const piped = run('redis-cli', ['-p', String(server.port), '-a', 'secret', '--pipe']);
  piped.child.stdin?.end(lines);
  t.match((await piped).stdout, /errors: 0, replies: 300/);
  t.equal(await cli('dbsize'), '301\n');
});

const UNKNOWN = "ERR unknown command 'nothing', with args beginning with: 'x' '0' \n\n";

repeatTest('clients: redis-benchmark with and without a pipeline', { skip }, async (t) => {
  const server = await startServer({ groups: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  for (const pipeline of ['1', '16']) {
    const load = ['-t', 'set,get,incr,mset', '-n', '2000', '-c', '20', '-P', pipeline, '--csv'];
    const { stdout } = await run('redis-benchmark', ['-p', String(server.port), ...load]);
    for (const name of ['SET', 'GET', 'INCR', 'MSET']) t.match(stdout, new RegExp(`"${name}`));
    t.notMatch(stdout, /error/i);
  }
  const { stdout } = await run('redis-cli', [
    '-p',
    String(server.port),
    'get',
    'counter:__rand_int__',
  ]);
  t.equal(stdout, '4000\n', 'each INCR once');
});
