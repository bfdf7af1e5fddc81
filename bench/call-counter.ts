/**
 * Preloaded into every thread of a server by `calls.ts`. V8 counts the calls of each function. When
 * a directory appears in `CALLS_DIRECTORY`, the thread writes its counts there and resets them.
 */
import { watch, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { join } from 'node:path';
import { threadId } from 'node:worker_threads';

const root = process.env['CALLS_DIRECTORY'] as string;
const name = `${process.pid}-${threadId}`;
const session = new Session();
session.connect();
session.post('Profiler.enable');
session.post('Profiler.startPreciseCoverage', { callCount: true });
watch(root, (_, mark) => {
  session.post('Profiler.takePreciseCoverage', (_, { result }) => {
    writeFileSync(join(root, mark as string, name), JSON.stringify(result));
  });
}).unref();
