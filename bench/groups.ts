/**
 * Measures how write throughput scales with the number of groups when each replica has its own
 * machine. It runs the sharded store in the simulator, with costs for turns, messages, bytes and
 * syncs that were measured on real hardware. Time is virtual, so a seed gives the same result on
 * any machine.
 */
import { setImmediate } from 'node:timers/promises';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { CLIENTS_RANGE } from './framework/options.js';
import { SimulatedGroups } from './peers/simulated-groups.js';

const GROUPS = [1, 2, 4, 8, 16, 32, 64] as const;
/**
 * The number of shards. It equals the largest group count, so that the shards divide evenly among
 * the groups.
 */
const SHARDS = 64;
const MILLI = 1000;
/** With this many groups, the bursts of individual groups average out. */
const EVEN_GROUPS = 8;

function nameOf(groups: number): string {
  return groups === 1 ? '1 group' : `${groups} groups`;
}

function measureWrites(groups: number, { option, seed, run }: RunContext): number {
  const store = new SimulatedGroups({
    seed: seed * 1000 + run,
    groups,
    shards: SHARDS,
    clients: option('clients'),
    spread: option('spread'),
    costs: {
      turnMicros: option('turn'),
      messageMicros: option('message'),
      kibibyteMicros: option('kibibyte'),
      syncMicros: option('sync'),
      hopMicros: option('hop'),
    },
  });
  store.runFor(option('warm') * MILLI);
  const before = store.writes;
  // Replies come in batch-sized bursts, so measure for longer when there are few groups.
  const millis = option('millis') * Math.max(1, EVEN_GROUPS / groups);
  store.runFor(millis * MILLI);
  return ((store.writes - before) * 1000) / millis;
}

async function measure(context: RunContext): Promise<Row[]> {
  const rows: Row[] = [];
  let one = 0;
  for (const groups of GROUPS) {
    // The simulation never awaits. Yield to the event loop, so that Ctrl-C works.
    await setImmediate();
    context.signal.throwIfAborted();
    const value = measureWrites(groups, context);
    if (groups === 1) one = value;
    context.progress(`${nameOf(groups)}: ${Math.round(value)} writes/s`);
    const plot = { plot: 'groups', x: groups };
    const linear = groups * one;
    rows.push(
      { name: nameOf(groups), unit: 'writes/s', value, plot: { ...plot, series: 'writes' } },
      {
        name: `${groups} × 1 group`,
        cell: { case: nameOf(groups), column: 'linear' },
        unit: 'writes/s',
        value: linear,
        plot: { ...plot, series: 'linear' },
        isOnlyPlotted: true,
      },
      {
        name: `${nameOf(groups)}, of linear`,
        cell: { case: nameOf(groups), column: 'of linear' },
        unit: '%',
        value: (100 * value) / linear,
      },
    );
  }
  return rows;
}

export const groupsBenchmark: Benchmark = {
  name: 'groups',
  description: 'write throughput by number of groups, with one simulated machine per replica',
  options: [
    {
      name: 'clients',
      unit: 'clients',
      value: 128,
      range: CLIENTS_RANGE,
      description: 'clients per group',
    },
    { name: 'spread', unit: 'shards', value: 2, description: 'shards that each client writes to' },
    { name: 'turn', unit: 'µs', value: 9, description: 'CPU time per wake-up' },
    { name: 'message', unit: 'µs', value: 3, description: 'CPU time per message sent or received' },
    {
      name: 'kibibyte',
      unit: 'µs',
      value: 3,
      description: 'CPU time per KiB sent, received or written',
    },
    { name: 'sync', unit: 'µs', value: 160, description: 'disk sync latency' },
    { name: 'hop', unit: 'µs', value: 100, description: 'one-way network latency' },
    { name: 'warm', unit: 'ms', value: 10, description: 'warm-up, in virtual time' },
    {
      name: 'millis',
      unit: 'ms',
      value: 20,
      quick: 10,
      description: 'measured virtual time; longer for few groups',
    },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  plots: [
    {
      name: 'groups',
      title: 'Write throughput with one machine per replica',
      xLabel: 'groups',
      yLabel: 'writes/s',
      xScale: 'log',
      yScale: 'log',
    },
  ],
  comparisons: [{ of: '64 groups', to: '64 × 1 group', atLeast: 0.9 }],
  run: measure,
};
