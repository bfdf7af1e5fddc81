/**
 * Measures how much the live visualizer reduces write throughput. `redis-benchmark` writes to
 * `conclave serve`, alternating between turns with and without an observer. The observer runs on
 * the same machine, so its work counts too: parsing the messages by default, or all of Chromium's
 * work with `browser=1`.
 *
 * The result is the median of many short turns, not the mean. Each replica writes a snapshot after
 * 64 MiB of log, which cuts that turn's throughput by a third. This hits the same turn in every
 * run, so a mean would always penalize the same side.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { CLIENTS_RANGE } from './framework/options.js';
import { summarise } from './framework/statistics.js';
import { Chromium } from './peers/chromium.js';
import { redisLoad } from './peers/port-load.js';
import {
  connectObserver,
  type Observer,
  startWatched,
  type WatchedServer,
} from './peers/watched-server.js';
import { isInstalled } from './systems/installed.js';
import { Sandbox } from './systems/sandbox.js';

const ALONE = 'alone';
const WATCHED = 'watched';
/** The time allowed for the visualizer to render and the threads to start sending events. */
const SETTLED_MS = 500;

async function measure(context: RunContext): Promise<readonly Row[]> {
  if (!canMeasure()) {
    context.progress('skipped: redis-benchmark (redis-tools) is not installed');
    return [];
  }
  return Sandbox.run(context.signal, (sandbox) => measureIn(sandbox, context));
}

async function measureIn(sandbox: Sandbox, context: RunContext): Promise<readonly Row[]> {
  const chromium = context.option('browser') === 1 ? await Chromium.start(sandbox) : undefined;
  const server = await startWatched(sandbox.directory());
  try {
    // Warm up both modes, which also creates the keys.
    for (const name of [ALONE, WATCHED]) await measureTurn(name, server, chromium, context);
    const ofTurns: Record<string, number[]> = { [ALONE]: [], [WATCHED]: [] };
    for (let turn = 0; turn < context.option('turns'); turn++) {
      // Alternate which mode goes first, so that drift affects both equally.
      for (const name of turn % 2 === 0 ? [ALONE, WATCHED] : [WATCHED, ALONE]) {
        ofTurns[name]?.push(await measureTurn(name, server, chromium, context));
      }
    }
    return Object.entries(ofTurns).map(([name, values]): Row => {
      return { name, unit: 'writes/s', value: summarise(values).median };
    });
  } finally {
    await chromium?.close();
    await server.close();
  }
}

const canMeasure = (): boolean => isInstalled('redis-benchmark');

async function measureTurn(
  name: string,
  server: WatchedServer,
  chromium: Chromium | undefined,
  context: RunContext,
): Promise<number> {
  const observer = name === WATCHED ? await look(server.page, chromium) : undefined;
  // Start both modes from an idle system.
  await sleep(SETTLED_MS, undefined, { signal: context.signal });
  const perSecond = await load(server, context);
  await observer?.leave();
  return perSecond;
}

async function look(address: URL, chromium: Chromium | undefined): Promise<Observer> {
  const page = await chromium?.open(address.href);
  return page === undefined ? await connectObserver(address) : { leave: () => page.close() };
}

async function load({ port }: WatchedServer, context: RunContext): Promise<number> {
  context.signal.throwIfAborted();
  const given = {
    isWrite: true,
    clients: context.option('clients'),
    pipeline: context.option('pipeline'),
    operations: context.option('operations'),
    sizeBytes: 64,
    keys: 100_000,
  };
  return (await redisLoad({ port }, given, context.signal)).perSecond;
}

export const watching: Benchmark = {
  name: 'watching',
  description: 'write throughput with and without the live visualizer connected',
  options: [
    {
      name: 'operations',
      unit: 'writes',
      value: 100_000,
      description: 'writes per turn',
    },
    {
      name: 'turns',
      unit: 'turns',
      value: 6,
      quick: 3,
      description: 'turns with the visualizer, and as many without',
    },
    {
      name: 'clients',
      unit: 'clients',
      value: 50,
      range: CLIENTS_RANGE,
      description: 'redis-benchmark clients',
    },
    { name: 'pipeline', unit: 'writes', value: 16, description: 'writes in flight per client' },
    {
      name: 'browser',
      unit: '(1: yes)',
      value: 0,
      choices: [0, 1],
      description: 'run the visualizer in Chromium, on the same cores',
    },
  ],
  runs: { full: 5, quick: 2 },
  warmUp: false,
  comparisons: () => (canMeasure() ? [{ of: WATCHED, to: ALONE, atLeast: 0.9 }] : []),
  run: measure,
};
