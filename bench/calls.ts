/**
 * Counts the JavaScript function calls that one client's write or read causes on three servers.
 *
 * The servers run with `NODE_V8_COVERAGE`, so V8 counts every call in every thread. The result is
 * the difference between a run with the requests and an idle run of the same length. That removes
 * the start, the shutdown and the periodic timers. Some work is done at most once per interval, so
 * a slower machine still counts somewhat more calls per request.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { SourceMap } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { LoadGenerator } from './load/generator.js';
import { startCluster } from './systems/deployments.js';
import { Sandbox, stop } from './systems/sandbox.js';

const ROOT = new URL('../../', import.meta.url).href;
/** Every run starts with this many writes and reads, which load and initialize the code. */
const FIRST_REQUESTS = 100;
/** The breakdown omits functions that are called less often than this per request. */
const CALLS_MIN = 0.25;

/** The number of calls by function. A key is `FILE:LINE NAME`, or `FILE NAME` without a line. */
type Calls = Map<string, number>;
type Send = (isWrite: boolean, operations: number) => Promise<void>;

/** Returns a function that gives the source file and line of an offset in a script. */
function locatorOf(url: string): (offset: number) => string {
  if (!url.startsWith('file:')) return () => url;
  const file = fileURLToPath(url);
  const relative = (href: string): string => href.replace(ROOT, '').replace(/^dist\//, '');
  if (!existsSync(`${file}.map`)) return () => relative(url);
  const map = new SourceMap(JSON.parse(readFileSync(`${file}.map`, 'utf8')));
  const starts = [...readFileSync(file, 'utf8').matchAll(/^/gm)].map(({ index }) => index);
  return (offset) => {
    const line = starts.findLastIndex((start) => start <= offset);
    const entry = map.findEntry(line, offset - (starts[line] as number));
    if (!('originalSource' in entry)) return relative(url);
    return `${relative(new URL(entry.originalSource, url).href)}:${entry.originalLine + 1}`;
  };
}

/** Adds up the coverage files of all processes and threads. */
function readCalls(directory: string): Calls {
  const calls: Calls = new Map();
  const locators = new Map<string, ReturnType<typeof locatorOf>>();
  for (const name of readdirSync(directory)) {
    const text = readFileSync(join(directory, name), 'utf8');
    for (const { url, functions } of JSON.parse(text).result as Profiler.ScriptCoverage[]) {
      const locate = locators.get(url) ?? locatorOf(url);
      locators.set(url, locate);
      for (const { functionName, ranges } of functions) {
        const { startOffset, count } = ranges[0] as Profiler.CoverageRange;
        if (count === 0) continue;
        const key = `${locate(startOffset)} ${functionName || '(anonymous)'}`;
        calls.set(key, (calls.get(key) ?? 0) + count);
      }
    }
  }
  return calls;
}

/** Starts three servers, runs `work` on the leader, and returns all calls until the exit. */
function countCalls(context: RunContext, work: (send: Send) => Promise<void>): Promise<Calls> {
  return Sandbox.run(context.signal, async (sandbox) => {
    const directory = sandbox.directory();
    sandbox.environment['NODE_V8_COVERAGE'] = directory;
    const { ports, processes, connect, ready } = await startCluster(sandbox, { replicas: 3 });
    const port = ports[await ready()] as number;
    const settings = { name: 'Conclave', keys: 100_000, sizeBytes: 256, seed: context.seed };
    const generator = new LoadGenerator({ ...settings, open: () => connect(port) });
    const send: Send = (isWrite, operations) =>
      generator.run({ isWrite, clients: 1 }, { ms: Infinity, operations });
    try {
      await send(true, FIRST_REQUESTS);
      await send(false, FIRST_REQUESTS);
      await work(send);
    } finally {
      generator.close();
    }
    // A thread writes its coverage file when it exits in an orderly way.
    await Promise.all(processes.map((server) => stop(server, 'SIGTERM')));
    return readCalls(directory);
  });
}

/** Returns the totals for the table, followed by the calls by file and by function as details. */
async function measure(request: 'write' | 'read', context: RunContext): Promise<Row[]> {
  const { option, progress, signal } = context;
  const requests = option('requests');
  let elapsedMs = 0;
  progress(`${request}s`);
  const calls = await countCalls(context, async (send) => {
    const startMs = performance.now();
    await send(request === 'write', requests);
    elapsedMs = performance.now() - startMs;
  });
  progress('idle servers');
  const baseline = await countCalls(context, () => sleep(elapsedMs, undefined, { signal }));
  const functions = [...calls].map(([key, count]) => {
    return [key, (count - (baseline.get(key) ?? 0)) / requests] as const;
  });
  const files = new Map<string, number>();
  for (const [key, count] of functions) {
    const file = key.replace(/(:\d+)? .*/, '');
    files.set(file, (files.get(file) ?? 0) + count);
  }
  const sum = (pattern: RegExp): number =>
    functions.reduce((total, [key, count]) => total + (pattern.test(key) ? count : 0), 0);
  const frequent = (counts: Iterable<readonly [string, number]>) =>
    [...counts].filter(([, count]) => count >= CALLS_MIN).sort(([, a], [, b]) => b - a);
  return [
    cellRow(request, 'total', 'calls', sum(/^/)),
    cellRow(request, 'inside Node.js', 'calls', sum(/^node:/)),
    cellRow(request, 'distinct', 'functions', frequent(functions).length),
    cellRow(request, 'time', 'ms', elapsedMs / requests),
    ...[...frequent(files), ...frequent(functions)].map(([key, value]) => {
      return { name: `${request}: ${key}`, unit: 'calls', value, isDetail: true };
    }),
  ];
}

export const callsBenchmark: Benchmark = {
  name: 'calls',
  description: 'function calls per write and per read of one client on three servers',
  options: [
    {
      name: 'requests',
      unit: 'requests',
      value: 1500,
      quick: 300,
      range: [1, 1_000_000],
      description: 'writes, and as many reads',
    },
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  notes: () => [
    'Counting turns off the optimizing compiler, so the times are those of a cold server. ' +
      '--verbose lists the calls by file and by function.',
  ],
  run: async (context) => [
    ...(await measure('write', context)),
    ...(await measure('read', context)),
  ],
};
