/** The child process of `inspectModule`. It sends one reply, and its parent then kills it. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { ConclaveError, messageOf } from '../support/errors.js';
import { loadModule } from './load.js';
import {
  type InspectReply,
  type InspectRequest,
  type LoadFailure,
  TIMEOUT_EVENT,
  timedOut,
} from './protocol.js';

const request: InspectRequest = JSON.parse(process.argv.pop() ?? '');
const { url, inspector, timeoutMs, hasInput } = request;
const inputs: unknown[] = hasInput ? await once(process, 'message') : [];
const send = process.send?.bind(process);
// Hide the channel from modules that report to a process manager.
delete process.send;
// The user's line may be below many frames of XState or of the compiler.
Error.stackTraceLimit = 100;

function reply(message: InspectReply): void {
  send?.({ inspected: message }, undefined, undefined, () => {});
}

function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? '') : '';
}

function loadFailure(error: unknown): LoadFailure {
  const lacksXState = /find (module|package) 'xstate'/.test(messageOf(error));
  const advice = lacksXState ? "run 'npm install xstate@5' in its project: " : '';
  const message = `the module failed to load: ${advice}${messageOf(error)}`;
  return { type: 'failed', message, stack: stackOf(error) };
}

async function runInspector(): Promise<InspectReply> {
  try {
    return { type: 'result', result: await inspect(url, ...inputs) };
  } catch (error) {
    const stack = stackOf((error as Error | undefined)?.cause ?? error);
    const code = error instanceof ConclaveError && { code: error.code };
    return { type: 'failed', message: messageOf(error), stack, ...code };
  }
}

const { inspect } = (await import(inspector)) as { inspect(...given: unknown[]): Promise<unknown> };

process.on('uncaughtException', (error) => reply(loadFailure(error)));
process.on(TIMEOUT_EVENT, () => reply(timedOut(timeoutMs, stackOf(new Error()))));
process.once('beforeExit', () => {
  const message =
    'the module did not finish loading, because it awaits a promise that never settles; ' +
    'move that code into another module';
  reply({ type: 'waiting', message, stack: '' });
});
process.on('exit', (code) => {
  const message =
    `the module called process.exit(${code}) while it was loading; ` +
    'remove the call, or move that code into another module';
  reply({ type: 'failed', message, stack: stackOf(new Error()) });
});
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
// An open channel would prevent `beforeExit`.
process.channel?.unref?.();

try {
  const workerData = { timeoutMs, isRestricted: 'permission' in process };
  const options = { workerData, execArgv: [] };
  new Worker(new URL('./watchdog.js', import.meta.url), options).on('error', () => {}).unref();
} catch {
  // Without a thread, the parent's timeout still applies.
}

const flushes = [process.stdout, process.stderr].map((stream) => stream.write.bind(stream, ''));
send?.({ isLoading: true }, undefined, undefined, () => {});
const outcome = await (hasInput ? runInspector() : loadModule(url).then(runInspector, loadFailure));
for (const flush of flushes) await new Promise((resolve) => flush('utf8', resolve));
reply(outcome);
