/**
 * The thread that enforces the timeout in inspect-process.ts. V8's inspector can interrupt an
 * endless loop on the main thread, so that the stack trace shows the loop. It opens no port.
 */
import { Session } from 'node:inspector';
import { workerData } from 'node:worker_threads';
import { sleep } from '../support/timers.js';
import { REPORT_MS, TIMEOUT_EVENT } from './protocol.js';

const { timeoutMs, isRestricted } = workerData as { timeoutMs: number; isRestricted: boolean };
await sleep(timeoutMs);
// Under the permission model, connecting aborts the process. The timeout then has no line.
if (!isRestricted) {
  const session = new Session();
  session.connectToMainThread();
  session.post('Runtime.evaluate', { expression: `process.emit('${TIMEOUT_EVENT}')` });
}
// The parent kills this process sooner, unless the parent itself was killed.
await sleep(2 * REPORT_MS);
process.kill(process.pid, 'SIGKILL');
