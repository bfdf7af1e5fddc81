/** Finishes a planned job: commits the reduces' files as the output, and builds the report. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import {
  type CounterName,
  summarizeWinners,
  type TaskKind,
  totalSkipped,
} from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { speedHints } from '../job/job-advice.js';
import type { MapReduceReport, PhaseReport } from '../options.js';
import { outputName, renameAll } from '../output-directory.js';
import { isGone, type PlannedJob, type TaskResult } from './planned-job.js';
import { type VisibilityWait, waitUntilVisible } from './visibility-wait.js';

/**
 * Commits the output and ends the job. Every reduce must have a result, even if it is not visible
 * here yet. Several processes may commit concurrently, and one can continue after another was
 * killed. Returns undefined if another process has ended the job. Rejects with `OUTPUT`.
 */
export async function commit(
  job: PlannedJob,
  wait: VisibilityWait,
): Promise<MapReduceReport | undefined> {
  try {
    const maps = await resultsOf(job, 'map', wait);
    const reduces = await resultsOf(job, 'reduce', wait);
    const files = reduces.flatMap((result, index) => job.filesOf('reduce', index, result));
    const report = reportOf(job, maps, reduces);
    // A process that was paused until now must not touch the output of a later job.
    if (job.isOver) return undefined;
    renameAll(
      job.out,
      files.map(({ path, partition }) => ({ from: path, to: outputName(partition) })),
    );
    for (const { partition, bytes } of files) {
      await requireSize(join(job.out, outputName(partition)), bytes, wait);
    }
    job.end(report);
    return report;
  } catch (error) {
    // Another process may have ended the job. The files that it deleted can disappear here before
    // `isOver` becomes true.
    if (job.isOver) return undefined;
    if (isGone(error) && (await waitUntilVisible(() => job.isOver, wait))) return undefined;
    throw error;
  }
}

/** Waits for a task's result to become visible. Undefined on timeout, or if the job is over. */
export async function awaitResult(
  job: PlannedJob,
  kind: TaskKind,
  index: number,
  wait: VisibilityWait,
): Promise<TaskResult | undefined> {
  const seen = await waitUntilVisible(() => job.resultOf(kind, index) ?? job.isOver, wait);
  return seen === true ? undefined : seen;
}

async function resultsOf(
  job: PlannedJob,
  kind: TaskKind,
  wait: VisibilityWait,
): Promise<readonly TaskResult[]> {
  const results: TaskResult[] = [];
  for (let index = 0; index < job.countOf(kind); index++) {
    const result = await awaitResult(job, kind, index, wait);
    if (result === undefined) {
      throw new ConclaveError(
        'OUTPUT',
        `the result of ${kind} task ${index} is missing from ${job.directory}`,
      );
    }
    // Drop the maps' sections. There are maps × reduces of them, and they are no longer needed.
    results.push(kind === 'map' ? { ...result, sections: [] } : result);
  }
  return results;
}

export function sizeOf(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.size;
}

async function requireSize(path: string, bytes: number, wait: VisibilityWait): Promise<void> {
  if (await waitUntilVisible(() => sizeOf(path) === bytes, wait)) return;
  throw new ConclaveError(
    'OUTPUT',
    `${path} has ${sizeOf(path) ?? 'no'} bytes instead of ${bytes}`,
  );
}

function reportOf(
  job: PlannedJob,
  maps: readonly TaskResult[],
  reduces: readonly TaskResult[],
): MapReduceReport {
  const { plan, out } = job;
  const [began, mapped, reduced] = (['plan', 'map', 'reduce'] as const).map((it) => {
    return job.endedMs(it) / 1000;
  }) as [number, number, number];
  const map = phaseOf(maps, mapped - began);
  const reduce = phaseOf(reduces, reduced - mapped);
  const skipped = totalSkipped(
    maps.flatMap((it) => it.skipped),
    maps.map((it) => it.counters),
  );
  const { warnings, named } = summarizeWinners([...maps, ...reduces].map((it) => it.counters));
  return {
    jobId: plan.spec.jobId,
    app: plan.appName,
    out,
    files: reduces.map((_, index) => join(out, outputName(index))),
    inputs: plan.inputsCount,
    workers: new Set([...maps, ...reduces].map(({ host }) => host)).size,
    map,
    reduce,
    skippedRecords: skipped.examples,
    skippedRecordsCount: skipped.count,
    counters: Object.fromEntries(named),
    warnings,
    hints: speedHints(plan, map, reduce),
    wallSeconds: map.wallSeconds + reduce.wallSeconds,
  };
}

function phaseOf(results: readonly TaskResult[], wallSeconds: number): PhaseReport {
  const sum = (value: (result: TaskResult) => number): number => {
    return results.reduce((total, result) => total + value(result), 0);
  };
  const counted = (name: CounterName): number => sum(({ counters }) => counters[name]);
  return {
    tasks: results.length,
    attempts: sum(({ attempts }) => attempts),
    retries: sum(({ retries }) => retries),
    backups: 0,
    recordsIn: counted('recordsIn'),
    pairsOut: counted('pairsOut'),
    bytesIn: counted('bytesIn'),
    bytesOut: counted('bytesOut'),
    wallSeconds: Math.max(0, wallSeconds),
    cpuSeconds: counted('cpuMicros') / 1_000_000,
  };
}
