/** Plans a job for others to run its tasks: `conclave mapreduce --task` on any machine. */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { ConclaveError } from '../errors.js';
import { packageVersion } from '../package-version.js';
import { findApp } from './app-loader.js';
import { findInputs } from './inputs.js';
import { planJob } from './job-plan.js';
import type { MapReduceOptions } from './options.js';
import { PlannedJob } from './planned-job.js';

/** The same text for the same command in the same directory, however many run it at once. */
export function requestOf(options: MapReduceOptions): string {
  const { signal, force, workers, ...rest } = options;
  const entries = Object.entries(rest).filter(([, value]) => typeof value !== 'function');
  return JSON.stringify([process.cwd(), entries.sort(([a], [b]) => (a < b ? -1 : 1))]);
}

/**
 * The same text as long as Conclave, the input and the module's own file are unchanged. Undefined
 * where that cannot be told: of a pipe, and of what is not there.
 */
export function hashSources(options: MapReduceOptions): string | undefined {
  const { inputs, out = 'mr-out', pattern } = options;
  try {
    const files = findInputs(inputs, { out });
    if (files.some(({ isStream }) => isStream)) return undefined;
    const app = findApp(options.app, pattern === undefined ? {} : { pattern });
    const modules = app.type === 'module' ? [new URL(app.url)] : [];
    const hash = createHash('sha256').update(packageVersion());
    for (const path of [...modules, ...files.map((file) => file.path)]) {
      const { size, mtimeMs } = statSync(path);
      hash.update(JSON.stringify([path, size, mtimeMs]));
    }
    return hash.digest('hex');
  } catch {
    // Planning says what is wrong.
    return undefined;
  }
}

/**
 * Rejects as `planJob` does, and with `OUTPUT` when another planned job is not over in the output
 * directory. `isAwaited`: whoever plans it takes the report.
 */
export async function planElsewhere(
  options: MapReduceOptions,
  isAwaited: boolean,
): Promise<PlannedJob> {
  if (options.replicatedCoordinator === true) {
    const message = 'there is no coordinator to replicate: leave --replicated-coordinator out';
    throw new ConclaveError('USAGE', message);
  }
  const sources = isAwaited ? hashSources(options) : undefined;
  // What is planned for one worker, such as its memory, is for each task.
  const plan = await planJob({ ...options, out: resolve(options.out ?? 'mr-out'), workers: 1 });
  try {
    return PlannedJob.create(plan, { request: requestOf(options), sources, isAwaited });
  } catch (error) {
    plan.output.close();
    throw error;
  }
}
