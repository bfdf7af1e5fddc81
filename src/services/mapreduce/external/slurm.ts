/**
 * Calls Slurm's commands to submit a phase of a planned job as an array, query its processes, and
 * cancel them. Slurm handles scheduling, queueing, and requeueing after the loss of a node.
 */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { isGone, LOGS, type PlannedJob } from './planned-job.js';
import { runSchedulerCommand } from './scheduler-command.js';

/** Slurm's default `MaxArraySize` is 1001. */
const ARRAY_MAX = 1000;
const MAIN = fileURLToPath(new URL('../../../cli/main.js', import.meta.url));
/**
 * Matches a line in the format that `statesOf` requests. Testing for `|` is not enough, because a
 * site's banner may contain it too.
 */
const STATE_LINE = /^\s*[^|\s]+\|[A-Z_]+\|.*\|/;
/**
 * Defaults from the user's profile that Slurm's commands must not see. They would hide the job from
 * `squeue` or `scancel`, make a command block, or divert a task's errors from its log. Other
 * `SBATCH_` variables, such as the account and the partition, still apply.
 */
const IGNORED_VARIABLE = /^(SQUEUE_|SCANCEL_|SBATCH_(WAIT|ERROR)$)/;

export interface SlurmOptions {
  /** The user's extra arguments for `sbatch`. */
  readonly more: readonly string[];
  /** The maximum number of concurrent processes. */
  readonly processes: number | undefined;
  /** The id of the array that must succeed first. */
  readonly after?: string | undefined;
}

/** The state of one process of an array, according to `squeue`. */
export interface SlurmState {
  /** The index in the array. */
  readonly element: number;
  readonly isOver: boolean;
  /** For example `TIMEOUT`. `reason` may have details. */
  readonly state: string;
  readonly reason: string;
  readonly node: string;
}

/**
 * Returns the array size. If there are more than `ARRAY_MAX` tasks, each process runs several
 * tasks.
 */
export function elementsOf(tasks: number): number {
  return Math.min(tasks, ARRAY_MAX);
}

/** Lists the array indexes that have an unfinished task, in the form `0-3,7`. */
export function pendingElements(tasks: number, done: ReadonlySet<number>): string {
  const due = new Set<number>();
  for (let task = 0; task < tasks; task++) if (!done.has(task)) due.add(task % ARRAY_MAX);
  const ranges: string[] = [];
  for (let last = 0; last < ARRAY_MAX; last++) {
    if (!due.has(last)) continue;
    const first = last;
    while (due.has(last + 1)) last++;
    ranges.push(first === last ? `${first}` : `${first}-${last}`);
  }
  return ranges.join();
}

/** Submits the unfinished tasks of a phase. Resolves with the array's id, or undefined if none. */
export async function submit(
  job: PlannedJob,
  kind: TaskKind,
  { more, processes, after }: SlurmOptions,
): Promise<string | undefined> {
  mkdirSync(join(job.directory, LOGS), { recursive: true });
  const elements = pendingElements(job.countOf(kind), job.done(kind));
  if (elements === '') return undefined;
  const [awaited] = after?.split(';') ?? [];
  const args = [
    '--parsable',
    `--job-name=conclave-${kind}`,
    `--array=${elements}${processes === undefined ? '' : `%${processes}`}`,
    `--output=${join(job.directory, LOGS).replaceAll('%', '%%')}/${kind}-%a`,
    // Run a task again if its node is lost.
    '--requeue',
    ...(awaited === undefined
      ? []
      : [`--dependency=afterok:${awaited}`, '--kill-on-invalid-dep=yes']),
    ...more,
  ];
  const script = scriptOf(job, kind, { node: process.execPath, main: MAIN });
  return parseJobId(await run('sbatch', args, script));
}

/**
 * Finds the job id in the output of `sbatch`. Many sites wrap the command and print their own text
 * around the id, and some wrappers drop `--parsable`.
 */
function parseJobId(stdout: string): string {
  const text = stripVTControlCharacters(stdout);
  const last = (pattern: RegExp) => [...text.matchAll(pattern)].at(-1);
  const [, number, cluster] =
    last(/^\s*Submitted batch job (\d+)(?: on cluster (\S+))?/gm) ??
    last(/^\s*(\d+)(?:;(\S+))?\s*$/gm) ??
    [];
  if (number !== undefined) return cluster === undefined ? number : `${number};${cluster}`;
  throw new ConclaveError(
    'REFUSED',
    `sbatch printed no job id, but ${JSON.stringify(text.trim())}; check with squeue whether it ` +
      'submitted the job, and cancel it if so',
  );
}

/** Converts an id to arguments. `7;far` is job 7 on the cluster `far`, not the local job 7. */
function addressOf(id: string): readonly string[] {
  const [number = '', cluster] = id.split(';');
  return cluster === undefined ? [number] : [number, `--clusters=${cluster}`];
}

/**
 * Returns the batch script for the processes of an array. It prints a one-line error if the node
 * lacks Node.js or Conclave. After `SIGTERM` it waits for its task to clean up, because Slurm kills
 * any process that outlives the script.
 */
export function scriptOf(
  job: Pick<PlannedJob, 'argumentsOf' | 'countOf'>,
  kind: TaskKind,
  { node, main }: { readonly node: string; readonly main: string },
): string {
  const noNode = `has no Node.js: there is no ${node}, and no node on the PATH`;
  return `#!/bin/sh
here=\${SLURMD_NODENAME:-$(uname -n)}
fail() { echo "error: node $here $1"; exit 1; }
echo "node: $here"
node=${quoted(node)}
main=${quoted(main)}
[ -x "$node" ] || node=$(command -v node) || fail ${quoted(noNode)}
version=$("$node" --version 2>&1) || fail "cannot run $node: $version"
case $version in v?.* | v1?.* | v2[0-5].*) fail "needs Node.js 26, but $node is $version" ;; esac
[ -r "$main" ] || fail ${quoted(`does not see ${main}`)}
trap 'exit 143' TERM
task=$SLURM_ARRAY_TASK_ID
while [ "$task" -lt ${job.countOf(kind)} ]; do
  "$node" "$main" ${job.argumentsOf(kind).map(quoted).join(' ')} --number "$task" --no-color || exit
  task=$((task + ${ARRAY_MAX}))
done
`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/** Queries the states of an array's processes. Slurm forgets finished ones after a few minutes. */
export async function statesOf(id: string): Promise<readonly SlurmState[]> {
  const format = '--format=%K|%T|%r|%N';
  const [number, ...where] = addressOf(id);
  // `--all` includes hidden partitions.
  const shown = ['--all', '--array', '--states=all', '--noheader'];
  const args = [...shown, `--jobs=${number}`, ...where, format];
  const text = await run('squeue', args).catch((error: unknown) => {
    if (error instanceof ConclaveError && /invalid job id/i.test(error.message)) return '';
    throw error;
  });
  return text
    .split('\n')
    .filter((line) => STATE_LINE.test(line))
    .map((line) => {
      const [element, state = '', reason = '', node = ''] = line.trim().split('|');
      return { element: Number(element), isOver: TERMINAL_STATES.has(state), state, reason, node };
    });
}

/** The final states. A process that Slurm requeues is `PENDING` again immediately. */
const TERMINAL_STATES = new Set([
  ...['BOOT_FAIL', 'CANCELLED', 'COMPLETED', 'DEADLINE', 'FAILED', 'NODE_FAIL'],
  ...['OUT_OF_MEMORY', 'PREEMPTED', 'REVOKED', 'TIMEOUT'],
]);

export async function cancel(ids: readonly string[]): Promise<void> {
  await Promise.all(ids.map((id) => run('scancel', addressOf(id))));
}

/** Returns true if a pending process needs intervention, because it is held or exceeds a limit. */
export function isStuck({ state, reason }: SlurmState): boolean {
  return (
    state === 'PENDING' && /held|hold|^Partition|PerJob|^Invalid|^BadConstraints/i.test(reason)
  );
}

/** Returns the log of an array's process, or undefined if it is not visible. */
export function logOf(job: PlannedJob, kind: TaskKind, element: number): string | undefined {
  try {
    return readFileSync(join(job.directory, LOGS, `${kind}-${element}`), 'utf8');
  } catch (error) {
    if (isGone(error)) return undefined;
    throw error;
  }
}

export interface Ending {
  /** For example `map task 3`. */
  readonly task: string;
  readonly directory: string;
  /** Undefined if Slurm has forgotten the process. */
  readonly state: SlurmState | undefined;
  readonly log: string | undefined;
}

/**
 * Explains why a process ended without a result, and on which node. `isCertain` is false if its
 * result or its log may still become visible.
 */
export function causeOf({ task, directory, state, log }: Ending): {
  readonly message: string;
  readonly isCertain: boolean;
} {
  const last = (pattern: RegExp) => [...(log ?? '').matchAll(pattern)].at(-1)?.[1];
  const node = state?.node || last(/^node: (.+)$/gm);
  const where = node === undefined ? '' : ` on ${node}`;
  const certain = (message: string) => ({ message, isCertain: true });
  // Prefer Slurm's state, because the task's log shows only a signal and not the reason for it.
  if (state !== undefined && !['COMPLETED', 'FAILED'].includes(state.state)) {
    return certain(`${task} was ended by Slurm${where}: ${state.state}`);
  }
  const error = last(/^error: (node .+)$/gm);
  if (error !== undefined && state?.state !== 'COMPLETED') return certain(error);
  if (state?.state !== 'FAILED') {
    const message = `${task} has ended${where}, but left no result in ${directory}`;
    return { message, isCertain: false };
  }
  // The usual cause is that Slurm cannot open the log file.
  if (/^(JobLaunchFailure|RaisedSignal:53)/.test(state.reason) && !log) {
    return certain(
      `${task} could not start${where}: check that the node can write to ${directory}`,
    );
  }
  const full = `it could not write its log: check the free space and the quota of ${directory}`;
  const output = last(/^(\w*Error\b.+)$/gm) ?? last(/^(?!node: )(.+)$/gm);
  const why = log === '' ? full : (output ?? state.reason);
  return { message: `${task} has failed${where}: ${why}`, isCertain: log !== undefined };
}

/** Throws if Slurm is not installed. Call it before creating any files. */
export async function requireSlurm(): Promise<void> {
  await run('sbatch', ['--version']);
}

function run(command: string, args: readonly string[], stdin = ''): Promise<string> {
  const variables = Object.entries(process.env).filter(([name]) => !IGNORED_VARIABLE.test(name));
  return runSchedulerCommand('Slurm', command, args, { stdin, env: Object.fromEntries(variables) });
}
