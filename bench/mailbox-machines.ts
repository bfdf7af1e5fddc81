/**
 * The rows of `bench mailbox` that compare the actors of `startSystem`, without `persist`, with the
 * same machine under XState's `createActor` in plain workers.
 */
import { EventEmitter, once } from 'node:events';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { startSystem } from '../src/services/system/index.js';
import { PARTS, secondsOf } from './framework/alternate.js';
import type { Row, RunContext } from './framework/benchmark.js';
import type { Start } from './peers/token-machine.js';
import type tokens from './peers/token-system.js';

const SYSTEM = new URL('./peers/token-system.js', import.meta.url);
const WORKER = new URL('./peers/token-worker.js', import.meta.url);
/** The number of events in flight in the throughput test. */
const TOKENS = 256;
/** Round trips for JIT warm-up. */
const WARM_UP_TRIPS = 10_000;

export async function machineThroughput(context: RunContext): Promise<Row[]> {
  const trips = Math.ceil(context.option('messages') / (2 * TOKENS * PARTS));
  const seconds = await measure({ type: 'start', tokens: TOKENS, trips });
  return rowsOf(seconds, 'statechart events', 'events/s', (it) => (2 * TOKENS * trips) / it);
}

export async function machineRoundTrip(context: RunContext): Promise<Row[]> {
  const trips = Math.ceil(context.option('pings') / PARTS);
  const seconds = await measure({ type: 'start', tokens: 1, trips });
  return rowsOf(seconds, 'statechart round trip', 'µs', (it) => (it / trips) * 1e6);
}

function rowsOf(
  seconds: Record<string, number>,
  load: string,
  unit: string,
  convert: (seconds: number) => number,
): Row[] {
  return Object.entries(seconds).map(([column, it]) => {
    return { name: `${column}, ${load}`, cell: { case: load, column }, unit, value: convert(it) };
  });
}

async function measure(part: Start): Promise<Record<string, number>> {
  const emitted = new EventEmitter();
  const onEmit = (): unknown => emitted.emit('done');
  const system = await startSystem<typeof tokens>({ module: SYSTEM, onEmit });
  const { port1, port2 } = new MessageChannel();
  const workerOn = (port: MessagePort): Worker => {
    return new Worker(WORKER, { workerData: port, transferList: [port] });
  };
  const first = workerOn(port1);
  const second = workerOn(port2);
  const systems = {
    createActor: {
      run: (it: Start) => Promise.all([once(first, 'message'), first.postMessage(it)]),
    },
    startSystem: {
      run: (it: Start) => Promise.all([once(emitted, 'done'), system.actors.a.send(it)]),
    },
  };
  try {
    return await secondsOf(systems, part, {
      ...part,
      trips: Math.ceil(WARM_UP_TRIPS / part.tokens),
    });
  } finally {
    await Promise.all([system.close(), first.terminate(), second.terminate()]);
  }
}
