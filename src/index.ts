/**
 * `conclave`: the main entry point, with the APIs that most applications need. Self-contained parts
 * also have subpaths, such as `conclave/machines` and `conclave/actors`.
 *
 * TypeScript and bundlers read this file. Node.js loads the equivalent `entry/lazy.ts`.
 */
import './runtime/host/refuse-bundling.js';

export * from './entry/common.js';
export { connectDurable, startDurable } from './entry/durable.js';
export { connectStore, startKvServer, startReplicated, startStore } from './services/kv/index.js';
export { mapReduce } from './services/mapreduce/job/job.js';
export { recover } from './services/recovery/recover.js';
export { startServer } from './services/redis/index.js';
export { restore, verifyBackup } from './store/backup/restore.js';
export { startTelemetry } from './store/telemetry/telemetry.js';
export { simulate } from './tools/sim-api/simulate.js';

// File tracers, as in a standalone build of Next.js, do not know that Node.js loads this instead.
new URL('./entry/lazy.js', import.meta.url);
