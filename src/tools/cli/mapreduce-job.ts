/** Runs a job for `conclave mapreduce`, shows its progress, and prints a summary. */

import { relative } from 'node:path';
import type { TaskKind } from '../../../machines/mapreduce/job-spec.js';
import { formatCount, plural } from '../../runtime/support/counts.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { BUILTIN_APPS } from '../../services/mapreduce/app.js';
import {
  manifestOf,
  podOptionsOf,
  startReducesCommand,
} from '../../services/mapreduce/external/kubernetes.js';
import { runOnKubernetes } from '../../services/mapreduce/external/kubernetes-job.js';
import {
  type PlanOptions,
  planElsewhere,
} from '../../services/mapreduce/external/plan-elsewhere.js';
import { runOnSlurm } from '../../services/mapreduce/external/slurm-job.js';
import { readVariables } from '../../services/mapreduce/external/task-environment.js';
import { mapReduce } from '../../services/mapreduce/job/job.js';
import type {
  MapReduceOptions,
  MapReduceReport,
  PhaseReport,
} from '../../services/mapreduce/options.js';
import type { ExitCode } from './command.js';
import type { MapReduceInvocation } from './commands/mapreduce.js';
import { escapeControls } from './control-characters.js';
import { previewOf } from './mapreduce-preview.js';
import { warnOfSkipped } from './mapreduce-skipped.js';
import type { Output } from './output.js';
import { formatBytes, formatDuration } from './quantities.js';
import { type Columns, renderTable } from './table.js';

export async function runMapReduce(invocation: MapReduceInvocation): Promise<ExitCode> {
  const { operands, output, signal } = invocation;
  const { on, onOptions, submit, resume, env, task: _, number, job, ...values } = invocation.values;
  if (number !== undefined || job !== undefined) {
    throw new ConclaveError('USAGE', '--number and --job need --task map or --task reduce');
  }
  if (onOptions.length > 0 && on !== 'slurm' && on !== 'kubernetes') {
    throw new ConclaveError('USAGE', '--on-option needs --on slurm or --on kubernetes');
  }
  if (submit && on !== 'kubernetes') {
    throw new ConclaveError('USAGE', '--submit needs --on kubernetes');
  }
  if (resume && on !== 'slurm' && !submit) {
    throw new ConclaveError('USAGE', '--resume needs --on slurm, or --on kubernetes --submit');
  }
  const [app = '', ...inputs] = operands;
  const onEvent: MapReduceOptions['onEvent'] = ({ level, message }) => {
    if (level === 'warn') output.note(message);
    else output.detail(message);
  };
  const variables = readVariables(env, (message) => output.warn(message));
  if (variables !== undefined && BUILTIN_APPS.includes(app)) {
    output.note(`${app} ignores the variables of --env, which are for modules`);
  }
  if (on === 'elsewhere' && values.workers !== undefined) {
    output.note('--workers is ignored, because your scheduler starts the tasks');
  }
  const plan = { ...values, app, inputs, signal, onEvent };
  if (on === 'elsewhere') return await planOnly({ ...plan, variables }, output);
  if (on === 'kubernetes' && !submit) {
    return await printManifest({ ...plan, variables, on }, onOptions, output);
  }
  const progress = output.progress();
  const options: MapReduceOptions = {
    ...plan,
    onProgress: ({ phase, tasksDone, tasksTotal, bytesDone, bytesTotal }) => {
      const step = { phase, done: tasksDone, total: tasksTotal, unit: 'tasks' };
      if (phase !== 'map' || bytesTotal === 0) return progress.update(step);
      // Show progress in bytes, because a few large tasks all finish near the end.
      const detail = `${formatBytes(bytesDone)} of ${formatBytes(bytesTotal)}`;
      progress.update({ ...step, share: bytesDone / bytesTotal, detail });
    },
  };
  const runOnCluster = on === 'slurm' ? runOnSlurm : runOnKubernetes;
  const report = await (on === 'threads'
    ? mapReduce(options)
    : runOnCluster({ ...options, variables, onOptions, resume, signal }));
  progress.stop();
  output.report(report);
  const { skippedRecordsCount: count, skippedRecords: examples } = report;
  warnOfSkipped(output, 'the job', { count, examples });
  for (const warning of report.warnings ?? []) output.warn(warning);
  output.narrate(summaryOf(report, output));
  const lines = output.isTerminal ? previewOf(report.files, output.columns) : [];
  for (const line of lines) output.narrate(line);
  const rest = report.reduce.pairsOut - lines.length;
  if (lines.length > 0 && rest > 0)
    output.narrate(output.colours.dim(`  … ${formatCount(rest)} more`));
  return 0;
}

async function planOnly(options: PlanOptions, output: Output): Promise<ExitCode> {
  const job = await planElsewhere(options, false);
  const [maps, reduces] = [job.countOf('map'), job.countOf('reduce')];
  const { jobId } = job.plan.spec;
  output.report({ jobId, out: job.out, maps, reduces });
  const where = `--out ${job.out}${options.force === true ? ` --job ${jobId}` : ''}`;
  const line = (kind: TaskKind, count: number): string => {
    const command = output.pasteable(`conclave mapreduce --task ${kind}`);
    return `  ${command} ${where} --number 0   # to ${count - 1}`;
  };
  output.print(
    `${plural(maps, 'map task')} and ${plural(reduces, 'reduce task')} planned. Run each ` +
      `with:\n${line('map', maps)}\n${line('reduce', reduces)}, once the maps are done`,
  );
  return 0;
}

async function printManifest(
  options: PlanOptions,
  words: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const pods = podOptionsOf(words);
  const job = await planElsewhere(options, false);
  try {
    output.write(`${JSON.stringify(manifestOf(job, pods, options.workers), null, 2)}\n`);
  } catch (error) {
    job.remove();
    throw error;
  }
  output.note(`apply the manifest, then start the reduces with:\n${startReducesCommand(job)}`);
  return 0;
}

const COLUMNS: Columns = {
  phase: 'left',
  tasks: 'right',
  attempts: 'right',
  retries: 'right',
  records: 'right',
  read: 'right',
  written: 'right',
  wall: 'right',
  cpu: 'right',
};

function summaryOf(report: MapReduceReport, output: Output): string {
  const { map, reduce, inputs, files, out, workers } = report;
  const where = relative(process.cwd(), out) || '.';
  const head =
    `${report.app}: ${plural(inputs, 'file')}, ${formatBytes(map.bytesIn)}, ` +
    `${plural(workers, 'worker')}, ${formatDuration(report.wallSeconds * 1000)}`;
  const skipped = report.skippedRecordsCount;
  const globs = outputGlobs(files.length).map((glob) => `${where}/${glob}`);
  const tail =
    `${plural(reduce.pairsOut, 'line')} in ${plural(files.length, 'file')}: ${globs.join(' ')}` +
    (skipped === 0 ? '' : `; ${plural(skipped, 'record')} skipped`);
  const table = renderTable(COLUMNS, [row('map', map), row('reduce', reduce)], output.colours);
  const hints = (report.hints ?? []).map((hint) => `hint: ${hint}`);
  const title = output.colours.bold(escapeControls(head));
  return [title, table, ...counterTable(report, output), ...hints, escapeControls(tail)].join('\n');
}

/** The names come last, so that wide characters in a name do not misalign the totals. */
function counterTable({ counters = {} }: MapReduceReport, output: Output): string[] {
  const rows = Object.entries(counters).map(([name, total]) => {
    return [formatCount(total), escapeControls(name)];
  });
  if (rows.length === 0) return [];
  return [renderTable({ total: 'right', counter: 'left' }, rows, output.colours)];
}

/**
 * Returns globs that list the output files in order, in any POSIX shell. `mr-out-*` lists mr-out-10
 * before mr-out-2, so more than ten files need one glob for each number of digits.
 */
function outputGlobs(count: number): string[] {
  if (count <= 10) return ['mr-out-*'];
  const digits = String(count - 1).length;
  return Array.from({ length: digits }, (_, at) => `mr-out-${'?'.repeat(at + 1)}`);
}

function row(name: string, phase: PhaseReport): string[] {
  return [
    name,
    formatCount(phase.tasks),
    formatCount(phase.attempts),
    formatCount(phase.retries),
    formatCount(phase.recordsIn),
    formatBytes(phase.bytesIn),
    formatBytes(phase.bytesOut),
    formatDuration(phase.wallSeconds * 1000),
    formatDuration(phase.cpuSeconds * 1000),
  ];
}
