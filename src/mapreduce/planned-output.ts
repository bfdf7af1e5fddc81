/** The end of a planned job: its reduces' files become the output, its results the report. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { Counters, TaskKind } from '../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../errors.js';
import type { MapReduceReport, PhaseReport } from './options.js';
import { outputName, renameAll } from './output-directory.js';
import { isGone, type PlannedJob, type TaskResult } from './planned-job.js';
import { type VisibilityWait, waitUntilVisible } from './visibility-wait.js';

/**
 * Gives the output its final names and ends the job; every reduce must have a result, seen here or
 * not. Several processes may be at it together, and one may go on where another was killed.
 * Undefined: another has ended the job. Rejects with `OUTPUT`.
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
    // A process that stood still up to here must not touch what a later job has written.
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
    // Who ends the job removes what the others are at, and that may show before its end does.
    if (job.isOver) return undefined;
    if (isGone(error) && (await waitUntilVisible(() => job.isOver, wait))) return undefined;
    throw error;
  }
}

/** The result of a task that should have one; undefined when none shows, or the job is over. */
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
        `${job.directory} shows no result of ${kind} task ${index}`,
      );
    }
    // Those of the maps are as many as maps times reduces, and of no use any more.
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
  return {
    jobId: plan.spec.jobId,
    app: plan.appName,
    out,
    files: reduces.map((_, index) => join(out, outputName(index))),
    inputs: plan.inputsCount,
    workers: new Set([...maps, ...reduces].map(({ host }) => host)).size,
    map,
    reduce,
    skippedRecords: maps.flatMap(({ skipped }) => skipped),
    wallSeconds: map.wallSeconds + reduce.wallSeconds,
  };
}

function phaseOf(results: readonly TaskResult[], wallSeconds: number): PhaseReport {
  const sum = (value: (result: TaskResult) => number): number => {
    return results.reduce((total, result) => total + value(result), 0);
  };
  const counted = (name: keyof Counters): number => sum(({ counters }) => counters[name]);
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
