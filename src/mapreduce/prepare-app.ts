/**
 * Finds an app and determines its traits before a job starts. A user module is loaded in a child
 * process, so it cannot exit, block or modify the calling process.
 */
import type { AppOptions, AppReference } from '../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../support/errors.js';
import { type AppTraits, traitsOf } from './app.js';
import { findApp, loadApp } from './app-loader.js';
import { ProcessPool } from './attempt/process-pool.js';

/** The timeout for loading a module. */
const LOAD_MILLIS_MAX = 30_000;

export interface PreparedApp {
  readonly reference: AppReference;
  readonly traits: AppTraits;
}

/**
 * Throws `USAGE` for an unknown app, a module with missing or invalid exports, or `grep` without a
 * pattern. Throws `APP` if the module throws while it loads.
 */
export async function prepareApp(app: string | URL, options: AppOptions): Promise<PreparedApp> {
  const reference = findApp(app, options);
  if (reference.type === 'builtin') {
    return { reference, traits: traitsOf(await loadApp(reference, options)) };
  }
  return { reference, traits: await inspectModule(reference, options) };
}

async function inspectModule(reference: AppReference, options: AppOptions): Promise<AppTraits> {
  const pool = new ProcessPool();
  const timeout = AbortSignal.timeout(LOAD_MILLIS_MAX);
  try {
    const reply = await pool.inspect({ type: 'inspect', app: reference, options }, timeout);
    if (reply.type === 'traits') return reply.traits;
    if (reply.type === 'wrongExports') throw new ConclaveError('USAGE', reply.message);
    const reason = timeout.aborted
      ? `did not finish loading within ${LOAD_MILLIS_MAX / 1000} s`
      : reply.type === 'failed'
        ? reply.failure.message
        : reply.type === 'notStarted'
          ? reply.message
          : 'could not be inspected';
    throw new ConclaveError('APP', `the app cannot be loaded: ${reason}`);
  } finally {
    await pool.close();
  }
}
