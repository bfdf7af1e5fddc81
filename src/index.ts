/**
 * `conclave`: the main entry point, with the APIs that most applications need. Self-contained parts
 * also have subpaths, such as `conclave/machines` and `conclave/actors`.
 *
 * TypeScript and bundlers read this file. Node.js loads the equivalent `entry/lazy.ts`.
 */
export { recover } from './backup/recover.js';
export { restore, verifyBackup } from './backup/restore.js';
export { startDurable } from './durable/index.js';
export * from './entry/common.js';
export { startKvServer, startReplicated, startStore } from './kv/index.js';
export { mapReduce } from './mapreduce/job/job.js';
export { startServer } from './redis/index.js';
export { simulate } from './sim/simulate.js';
export type { LogRecord } from './telemetry/log.js';
export { startTelemetry, type Telemetry, type TelemetryOptions } from './telemetry/telemetry.js';
