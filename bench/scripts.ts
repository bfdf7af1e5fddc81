/**
 * Measures the throughput of a rate limiter script, run with `EVALSHA`, that increments a counter,
 * sets its expiry and reads it. It is compared with `INCR` on the same server, which is also one
 * log entry.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { CLIENTS_RANGE } from './framework/options.js';
import { ask } from './peers/resp-ask.js';
import { startRedis, startServe } from './systems/deployments.js';
import { isInstalled } from './systems/installed.js';
import { Sandbox } from './systems/sandbox.js';

const run = promisify(execFile);

const LIMITER = `local used = redis.call('INCR', KEYS[1])
if used == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return {used, redis.call('PTTL', KEYS[1])}`;

const KEY = 'limit:__rand_int__';
const SCRIPT = 'a rate limiter';
const COMMAND = 'INCR';

async function perSecond(port: number, words: readonly string[], context: RunContext) {
  context.signal.throwIfAborted();
  const load = {
    '-p': port,
    '-n': context.option('operations'),
    '-c': context.option('clients'),
    '-r': context.option('keys'),
  };
  const options = Object.entries(load).flatMap(([name, value]) => [name, String(value)]);
  const given = ['--csv', ...options, ...words];
  const { stdout } = await run('redis-benchmark', given, { signal: context.signal });
  // "test","rps", …
  const figure = Number(/","([\d.]+)"/.exec(stdout.trim().split('\n').at(-1) ?? '')?.[1]);
  if (!(figure > 0)) throw new Error(`unexpected output from redis-benchmark: '${stdout}'`);
  return figure;
}

function measure(name: string, start: typeof startServe, context: RunContext): Promise<Row[]> {
  return Sandbox.run(context.signal, async (sandbox) => {
    const port = (await start(sandbox, { replicas: 3, shards: 1 })).ports[0] as number;
    const [hash = ''] = /[0-9a-f]{40}/.exec(await ask(port, ['SCRIPT', 'LOAD', LIMITER])) ?? [];
    const loads = { [COMMAND]: ['INCR', KEY], [SCRIPT]: ['EVALSHA', hash, '1', KEY, '60000'] };
    const rows: Row[] = [];
    // Warm up with both loads. Otherwise the first would run while V8 is still compiling.
    for (const words of Object.values(loads)) await perSecond(port, words, context);
    for (const [load, words] of Object.entries(loads)) {
      const value = await perSecond(port, words, context);
      const cell = { case: load, column: name };
      rows.push({ name: `${name}: ${load}`, unit: 'operations/s', value, cell });
    }
    return rows;
  });
}

export const scriptsBenchmark: Benchmark = {
  name: 'scripts',
  description: 'throughput of a rate limiter script, compared with INCR',
  options: [
    {
      name: 'operations',
      unit: 'scripts',
      value: 200_000,
      quick: 20_000,
      description: 'operations per load',
    },
    {
      name: 'clients',
      unit: 'clients',
      value: 50,
      range: CLIENTS_RANGE,
      description: 'redis-benchmark clients',
    },
    { name: 'keys', unit: 'keys', value: 10_000, description: 'rate-limited keys' },
  ],
  runs: { full: 3, quick: 1 },
  // Each run starts new servers and warms them up.
  warmUp: false,
  async run(context) {
    if (!isInstalled('redis-benchmark')) {
      context.progress('skipped: redis-benchmark (redis-tools) is not installed');
      return [];
    }
    const rows = await measure('conclave', startServe, context);
    const hasRedis = context.against.includes('redis') && isInstalled('redis-server');
    return hasRedis ? [...rows, ...(await measure('redis alone', startRedis, context))] : rows;
  },
  rivalries: [{ ours: 'conclave', rivals: ['redis alone'], better: { 'operations/s': 'higher' } }],
  comparisons: [{ of: `conclave: ${SCRIPT}`, to: `conclave: ${COMMAND}`, atLeast: 0.5 }],
};
