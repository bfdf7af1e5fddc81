/**
 * The rows of `bench mailbox` that compare the actors of `startSystem`, without `persist`, with the
 * same machine under XState's `createActor` in plain workers.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { PARTS, secondsOf } from './framework/alternate.js';
import type { Row, RunContext } from './framework/benchmark.js';
import type { Start, TokenMachine } from './peers/token-machine.js';
import { TOKEN_PAIRS } from './peers/token-pairs.js';
import type { ThreadCosts } from './peers/token-starts.js';

const STARTS = fileURLToPath(new URL('./peers/token-starts.js', import.meta.url));
/** The number of events in flight in the throughput test. */
const TOKENS = 256;
/** Round trips for JIT warm-up. */
const WARM_UP_TRIPS = 10_000;

/** The name of each machine's throughput row. */
export const MACHINE_LOADS: Readonly<Record<TokenMachine, string>> = {
  flat: 'statechart events',
  nested: 'statechart events, nested states',
  changing: 'statechart events, changing state',
  ordinary: 'statechart events, enqueueActions and always',
  parent: 'statechart events, a parent with three children',
};

export async function machineThroughput(context: RunContext): Promise<Row[]> {
  const trips = Math.ceil(context.option('messages') / (2 * TOKENS * PARTS));
  const rows: Row[] = [];
  for (const [machine, load] of Object.entries(MACHINE_LOADS)) {
    const seconds = await measure(machine as TokenMachine, {
      type: 'start',
      tokens: TOKENS,
      trips,
    });
    rows.push(...rowsOf(seconds, load, 'events/s', (it) => (2 * TOKENS * trips) / it));
  }
  return rows;
}

export async function machineRoundTrip(context: RunContext): Promise<Row[]> {
  const trips = Math.ceil(context.option('pings') / PARTS);
  const seconds = await measure('flat', { type: 'start', tokens: 1, trips });
  return rowsOf(seconds, 'statechart round trip', 'µs', (it) => (it / trips) * 1e6);
}

export async function machineStart(): Promise<Row[]> {
  const { stdout } = await promisify(execFile)(process.execPath, [STARTS]);
  const { cpuMs, megabytes }: ThreadCosts = JSON.parse(stdout);
  return [
    ...rowsOf(cpuMs, 'thread start, CPU time', 'ms'),
    ...rowsOf(megabytes, 'thread start, memory', 'MB'),
  ];
}

function rowsOf(
  results: Record<string, number>,
  load: string,
  unit: string,
  convert = (result: number): number => result,
): Row[] {
  return Object.entries(results).map(([column, it]) => {
    return { name: `${column}, ${load}`, cell: { case: load, column }, unit, value: convert(it) };
  });
}

async function measure(machine: TokenMachine, part: Start): Promise<Record<string, number>> {
  const startSystem = await TOKEN_PAIRS.startSystem(machine);
  const createActor = await TOKEN_PAIRS.createActor(machine);
  const warmUp = { ...part, trips: Math.ceil(WARM_UP_TRIPS / part.tokens) };
  try {
    return await secondsOf({ createActor, startSystem }, part, warmUp);
  } finally {
    await Promise.all([startSystem.close(), createActor.close()]);
  }
}
