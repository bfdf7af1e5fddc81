/** Measures the live memory of this process's worker threads, through the inspector protocol. */
import { Session } from 'node:inspector';
import { abortable } from '../../src/runtime/support/aborted.js';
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

/** The inspector's error for a thread that ends during an evaluation. */
const TERMINATED = 'Execution was terminated';

/**
 * Returns the total size of the workers' heaps and buffers after a full garbage collection.
 * A worker that ends meanwhile, as an idle I/O thread does, counts as zero.
 */
export async function workerHeapBytes(signal: AbortSignal): Promise<number> {
  const session = new Session();
  session.connect();
  try {
    const replies = new Map<string, PromiseWithResolvers<string | undefined>>();
    session.on('NodeWorker.attachedToWorker', ({ params }) => {
      replies.set(params.sessionId, Promise.withResolvers());
    });
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
      replies.get(params.sessionId)?.resolve(params.message);
    });
    session.on('NodeWorker.detachedFromWorker', ({ params }) => {
      replies.get(params.sessionId)?.resolve(undefined);
    });
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    await nextTurn();
    const params = { expression: MEASURE, includeCommandLineAPI: true };
    const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params });
    let bytes = 0;
    for (const [sessionId, { promise }] of replies) {
      session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
      const reply = await abortable('the measurement', signal, () => promise);
      if (reply === undefined) continue;
      const { result, error } = JSON.parse(reply);
      if (error?.message === TERMINATED) continue;
      const value: unknown = result?.result?.value;
      if (typeof value !== 'number') throw new Error(`cannot measure a worker's heap: ${reply}`);
      bytes += value;
    }
    return bytes;
  } finally {
    session.disconnect();
  }
}
