/**
 * Stops a goroutine that never waits. WebAssembly does not preempt it, and virtual time does not
 * pass while it runs, so only another thread can notice it.
 */
import { sleep } from '../../../../runtime/support/timers.js';
import { busyLoopText, functionsIn } from '../../../labs/go/traceback.js';

/** The memory that one task shares with the main thread. */
export type Pulse = Int32Array;

/** A counter that is odd while Go has the thread, and the id of that thread. */
const SWITCHES = 0;
const THREAD = 1;
const CHECK_MS = 250;
/** Counting checks instead of time keeps a suspended machine from looking like a loop. */
const CHECKS_MAX = 32;
/** The loop's function is not on the stack while Go's scheduler runs, so one sample may miss it. */
const SAMPLES = 20;
const SAMPLE_MS = 25;

/** The task's thread calls this each time that it enters or leaves Go. */
export function countSwitch(pulse: Pulse, threadId: number): void {
  Atomics.store(pulse, THREAD, threadId);
  Atomics.add(pulse, SWITCHES, 1);
}

/** The message continues a sentence about the run. */
export class BusyLoop extends Error {}

/**
 * Rejects with a `BusyLoop` if the task stays in Go for 8 s. The caller must then end its thread.
 * `files` are those of `GoProgram`.
 */
export async function guarded<T>(
  files: readonly string[],
  run: (pulse: Pulse) => Promise<T>,
): Promise<T> {
  const pulse = new Int32Array(new SharedArrayBuffer(8));
  let timer: NodeJS.Timeout | undefined;
  const stuck = new Promise<never>((_, reject) => {
    let seen = { switches: 0, checks: 0 };
    timer = setInterval(async () => {
      const switches = Atomics.load(pulse, SWITCHES);
      if (switches !== seen.switches || switches % 2 === 0) seen = { switches, checks: 0 };
      if (++seen.checks !== CHECKS_MAX) return;
      const names = await runningFunctions(Atomics.load(pulse, THREAD), files).catch(() => []);
      reject(new BusyLoop(busyLoopText(names)));
    }, CHECK_MS);
  });
  try {
    return await Promise.race([run(pulse), stuck]);
  } finally {
    clearInterval(timer);
  }
}

/** Returns the user's functions on the thread's stack. The inspector opens no port for this. */
async function runningFunctions(threadId: number, files: readonly string[]): Promise<string[]> {
  // Some builds of Node.js have no inspector.
  const { Session } = await import('node:inspector/promises');
  const session = new Session();
  let sessionId: string | undefined;
  const stacks: string[][] = [];
  session.connect();
  session.on('NodeWorker.attachedToWorker', ({ params }) => {
    if (params.workerInfo.title.includes(`worker ${threadId}]`)) sessionId = params.sessionId;
  });
  session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
    const names = functionsIn(params.message, files);
    if (names.length > 0) stacks.push(names);
  });
  try {
    await session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    for (let id = 0; id < SAMPLES; id++) {
      const params = { expression: 'new Error().stack' };
      const message = JSON.stringify({ id, method: 'Runtime.evaluate', params });
      if (sessionId) await session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
      await sleep(SAMPLE_MS);
    }
  } finally {
    session.disconnect();
  }
  // The loop is in the innermost function that all samples have.
  return stacks[0]?.filter((name) => stacks.every((it) => it.includes(name))) ?? [];
}
