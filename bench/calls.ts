/**
 * Counts the JavaScript function calls that one client's write or read causes on three servers.
 *
 * V8 counts every call in every thread, with the counters of its code coverage. The counts are
 * reset before the requests and read after them. Some work is done once per interval, so a slower
 * machine counts somewhat more calls per request.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { SourceMap } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { LoadGenerator } from './load/generator.js';
import { startCluster } from './systems/deployments.js';
import { Sandbox } from './systems/sandbox.js';

const ROOT = new URL('../../', import.meta.url).href;
const COUNTER = new URL('call-counter.js', import.meta.url).href;
/** The time for all threads to write their counts. */
const REPORT_MS = 1000;
/** These requests precede the counted ones, to load and initialize the code. */
const FIRST_REQUESTS = 100;
/** The breakdown omits functions that are called less often than this per request. */
const CALLS_MIN = 0.25;

/** The number of calls by function. A key is `FILE:LINE NAME`, or `FILE NAME` without a line. */
type Calls = Map<string, number>;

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

/** Adds up the counts of all processes and threads. */
function readCalls(directory: string): Calls {
  const calls: Calls = new Map();
  const locators = new Map<string, ReturnType<typeof locatorOf>>();
  for (const name of readdirSync(directory)) {
    const text = readFileSync(join(directory, name), 'utf8');
    for (const { url, functions } of JSON.parse(text) as Profiler.ScriptCoverage[]) {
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

/** Starts three servers, and counts the calls of the writes and then of the reads. */
function run({ signal, seed, option, progress }: RunContext): Promise<Row[]> {
  return Sandbox.run(signal, async (sandbox) => {
    const root = sandbox.directory();
    sandbox.environment['CALLS_DIRECTORY'] = root;
    sandbox.environment['NODE_OPTIONS'] = `--import ${COUNTER}`;
    const { ports, connect, ready } = await startCluster(sandbox, { replicas: 3 });
    const port = ports[await ready()] as number;
    const settings = { name: 'Conclave', keys: 100_000, sizeBytes: 256, seed };
    const generator = new LoadGenerator({ ...settings, open: () => connect(port) });
    const send = (isWrite: boolean, operations: number) =>
      generator.run({ isWrite, clients: 1 }, { ms: Infinity, operations });
    const takeCounts = async (mark: string): Promise<string> => {
      mkdirSync(join(root, mark));
      await sleep(REPORT_MS, undefined, { signal });
      return join(root, mark);
    };
    const requests = option('requests');
    const rows: Row[] = [];
    try {
      for (const request of ['write', 'read'] as const) {
        progress(`${request}s`);
        await send(request === 'write', FIRST_REQUESTS);
        await takeCounts(`before-${request}`);
        await send(request === 'write', requests);
        rows.push(...rowsOf(request, readCalls(await takeCounts(request)), requests));
      }
    } finally {
      generator.close();
    }
    return rows;
  });
}

/** Returns the totals for the table, followed by the calls by file and by function as details. */
function rowsOf(request: string, calls: Calls, requests: number): Row[] {
  const functions = [...calls].map(([key, count]) => [key, count / requests] as const);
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
  notes: () => ['--verbose lists the calls by file and by function.'],
  run,
};
