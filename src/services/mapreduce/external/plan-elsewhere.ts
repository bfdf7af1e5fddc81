/** Plans a job whose tasks run on other machines, with `conclave mapreduce --task`. */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { digestOf, hashModule } from '../../../runtime/loader/module-hash.js';
import { packageVersion } from '../../../runtime/platform/package-version.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { findApp } from '../app-loader.js';
import { findInputs } from '../input/inputs.js';
import { planJob } from '../job/job-plan.js';
import type { MapReduceOptions } from '../options.js';
import { PlannedJob } from './planned-job.js';
import { localTimeZone, podEnvironmentNotice, type TaskVariables } from './task-environment.js';

export interface PlanOptions extends MapReduceOptions {
  /** The variables of `--env`. */
  readonly variables?: TaskVariables | undefined;
  /** Set if the tasks run in pods, which inherit no environment. */
  readonly on?: 'kubernetes';
}

/** Identifies a command by its directory and options, ignoring `workers` and `force`. */
export function requestOf(options: PlanOptions): string {
  const { signal, force, workers, variables, ...rest } = options;
  const entries = Object.entries(rest).filter(([, value]) => typeof value !== 'function');
  if (variables !== undefined) {
    entries.push([
      'variables',
      createHash('sha256').update(JSON.stringify(variables)).digest('hex'),
    ]);
  }
  return JSON.stringify([process.cwd(), entries.sort(([a], [b]) => (a < b ? -1 : 1))]);
}

/**
 * Returns a hash of Conclave's version, of the app's code, and of each input's path, size and
 * modification time. Returns undefined if an input is a pipe or a file is missing.
 */
export async function hashSources(options: MapReduceOptions): Promise<string | undefined> {
  const { inputs, out = 'mr-out', pattern } = options;
  try {
    const files = findInputs(inputs, { out });
    if (files.some(({ isStream }) => isStream)) return undefined;
    const app = findApp(options.app, pattern === undefined ? {} : { pattern });
    const hash = createHash('sha256').update(packageVersion());
    if (app.type === 'module') hash.update(digestOf(await hashModule(app.url)));
    for (const { path } of files) {
      const { size, mtimeMs } = statSync(path);
      hash.update(JSON.stringify([path, size, mtimeMs]));
    }
    return hash.digest('hex');
  } catch {
    // `planJob` reports the error.
    return undefined;
  }
}

/**
 * Rejects like `planJob`, and with `OUTPUT` if the output directory has an unfinished planned job.
 * `isAwaited` means that the caller will collect the report.
 */
export async function planElsewhere(options: PlanOptions, isAwaited: boolean): Promise<PlannedJob> {
  if (options.replicatedCoordinator === true) {
    const message =
      'a cluster job has no coordinator to replicate: remove --replicated-coordinator';
    throw new ConclaveError('USAGE', message);
  }
  const sources = isAwaited ? await hashSources(options) : undefined;
  // Plan for one worker, so that limits such as the memory apply to each task.
  const plan = await planJob({ ...options, out: resolve(options.out ?? 'mr-out'), workers: 1 });
  try {
    const { variables, onEvent } = options;
    const isModuleInPods = options.on === 'kubernetes' && plan.spec.app.type === 'module';
    if (isModuleInPods) onEvent?.({ level: 'warn', message: podEnvironmentNotice(variables) });
    const timeZone = isModuleInPods ? localTimeZone() : undefined;
    const request = requestOf(options);
    return PlannedJob.create(plan, { request, sources, isAwaited, variables, timeZone });
  } catch (error) {
    plan.output.close();
    throw error;
  }
}
