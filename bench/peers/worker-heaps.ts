/** Measures the live memory of this process's worker threads, through the inspector protocol. */
import { once } from 'node:events';
import { Session } from 'node:inspector';
import { nextTurn } from '../../src/runtime/support/timers.js';

/** The second collection waits for the first one to release its buffers. */
const MEASURE = `{
  const load = process.getBuiltinModule;
  load('node:v8').setFlagsFromString('--expose-gc');
  const collect = load('node:vm').runInNewContext('gc');
  collect();
  collect();
  const { heapUsed, external } = process.memoryUsage();
  heapUsed + external;
}`;

/** Returns the total size of the workers' heaps and buffers after a full garbage collection. */
export async function workerHeapBytes(signal: AbortSignal): Promise<number> {
  const session = new Session();
  session.connect();
  try {
    const workers: string[] = [];
    session.on('NodeWorker.attachedToWorker', ({ params }) => workers.push(params.sessionId));
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    await nextTurn();
    const params = { expression: MEASURE, includeCommandLineAPI: true };
    const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params });
    let bytes = 0;
    for (const sessionId of workers) {
      const replied = once(session, 'NodeWorker.receivedMessageFromWorker', { signal });
      session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
      const reply: string = (await replied)[0].params.message;
      const value: unknown = JSON.parse(reply).result?.result?.value;
      if (typeof value !== 'number') throw new Error(`cannot measure a worker's heap: ${reply}`);
      bytes += value;
    }
    return bytes;
  } finally {
    session.disconnect();
  }
}
