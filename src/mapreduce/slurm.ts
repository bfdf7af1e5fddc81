/**
 * Slurm by its own commands: submits a phase of a planned job as an array, asks what has become of
 * the processes, cancels them. Placing, queueing and starting again after the loss of a node are
 * Slurm's.
 */
import { type ExecFileException, execFile } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import type { TaskKind } from '../../machines/mapreduce/job-spec.js';
import { ConclaveError, codeOf } from '../errors.js';
import { isGone, LOGS, type PlannedJob } from './planned-job.js';

/** Slurm's own limit, unless somebody has changed it, is 1001 to an array. */
const ARRAY_MAX = 1000;
const MAIN = fileURLToPath(new URL('../cli/main.js', import.meta.url));
/** A line in the format that `statesOf` asks for. A site's banner may contain `|` too. */
const STATE_LINE = /^\s*[^|\s]+\|[A-Z_]+\|.*\|/;
/**
 * Defaults from the user's profile that Slurm's commands must not see. They would hide the job from
 * `squeue` or `scancel`, make a command block, or divert a task's errors from its log. Other
 * `SBATCH_` variables, such as the account and the partition, still apply.
 */
const IGNORED_VARIABLE = /^(SQUEUE_|SCANCEL_|SBATCH_(WAIT|ERROR)$)/;

export interface SlurmOptions {
  /** What the user adds to the options of `sbatch`. */
  readonly more: readonly string[];
  /** At most so many processes at once. */
  readonly processes: number | undefined;
  /** The array that this one waits for. */
  readonly after?: string | undefined;
}

/** What Slurm says of one process of an array. */
export interface SlurmState {
  /** Its number in the array. */
  readonly element: number;
  readonly isOver: boolean;
  /** As `TIMEOUT`; `reason` may say more. */
  readonly state: string;
  readonly reason: string;
  readonly node: string;
}

/** The processes of a phase: with more tasks than an array can have, each runs several. */
export function elementsOf(tasks: number): number {
  return Math.min(tasks, ARRAY_MAX);
}

/** The processes that have a task without a result, as `0-3,7`. */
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

/** Submits what is left of a phase, if anything, and resolves with the id of its array. */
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
    // After the loss of a node.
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

/** An id is `7`, or `7;far` on another cluster: here that number is another job's. */
function addressOf(id: string): readonly string[] {
  const [number = '', cluster] = id.split(';');
  return cluster === undefined ? [number] : [number, `--clusters=${cluster}`];
}

/**
 * What each process of the array runs: it says in one line what its node lacks. After `SIGTERM` it
 * waits for its task, for Slurm kills what outlives the script.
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
case $version in v?.* | v1?.*) fail "has Node.js $version, which is too old: $node" ;; esac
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

/** What Slurm still knows of an array; of what is over it forgets all after some minutes. */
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

/** What nothing comes after, unless Slurm starts it again; then it is `PENDING` at once. */
const TERMINAL_STATES = new Set([
  ...['BOOT_FAIL', 'CANCELLED', 'COMPLETED', 'DEADLINE', 'FAILED', 'NODE_FAIL'],
  ...['OUT_OF_MEMORY', 'PREEMPTED', 'REVOKED', 'TIMEOUT'],
]);

export async function cancel(ids: readonly string[]): Promise<void> {
  await Promise.all(ids.map((id) => run('scancel', addressOf(id))));
}

/** Whether it waits for what does not come by itself: it is held, or asks for too much. */
export function isStuck({ state, reason }: SlurmState): boolean {
  return (
    state === 'PENDING' && /held|hold|^Partition|PerJob|^Invalid|^BadConstraints/i.test(reason)
  );
}

/** What a process of an array has said; undefined: its log is not to be seen. */
export function logOf(job: PlannedJob, kind: TaskKind, element: number): string | undefined {
  try {
    return readFileSync(join(job.directory, LOGS, `${kind}-${element}`), 'utf8');
  } catch (error) {
    if (isGone(error)) return undefined;
    throw error;
  }
}

export interface Ending {
  /** As `map task 3`. */
  readonly task: string;
  readonly directory: string;
  /** Undefined: Slurm has forgotten the process. */
  readonly state: SlurmState | undefined;
  readonly log: string | undefined;
}

/**
 * Why a process has ended without a result, and on which node. Not `isCertain`: its result or its
 * log may yet show.
 */
export function causeOf({ task, directory, state, log }: Ending): {
  readonly message: string;
  readonly isCertain: boolean;
} {
  const last = (pattern: RegExp) => [...(log ?? '').matchAll(pattern)].at(-1)?.[1];
  const node = state?.node || last(/^node: (.+)$/gm);
  const where = node === undefined ? '' : ` on ${node}`;
  const certain = (message: string) => ({ message, isCertain: true });
  // The task knows only the signal, not that its time was up.
  if (state !== undefined && !['COMPLETED', 'FAILED'].includes(state.state)) {
    return certain(`${task} was ended by Slurm${where}: ${state.state}`);
  }
  const error = last(/^error: (node .+)$/gm);
  if (error !== undefined && state?.state !== 'COMPLETED') return certain(error);
  if (state?.state !== 'FAILED') {
    const message = `${task} has ended${where}, and ${directory} has no result of it`;
    return { message, isCertain: false };
  }
  // Most often Slurm cannot open the file for what the process says.
  if (/^(JobLaunchFailure|RaisedSignal:53)/.test(state.reason) && !log) {
    return certain(`${task} could not start${where}: does that node see ${directory}, with room?`);
  }
  const full = `it could not write its log: is the disk or the quota of ${directory} full?`;
  const output = last(/^(\w*Error\b.+)$/gm) ?? last(/^(?!node: )(.+)$/gm);
  const why = log === '' ? full : (output ?? state.reason);
  return { message: `${task} has failed${where}: ${why}`, isCertain: log !== undefined };
}

/** Throws when there is no Slurm here, before anything is made. */
export async function requireSlurm(): Promise<void> {
  await run('sbatch', ['--version']);
}

function run(command: string, args: readonly string[], stdin = ''): Promise<string> {
  const variables = Object.entries(process.env).filter(([name]) => !IGNORED_VARIABLE.test(name));
  const options = { env: Object.fromEntries(variables), maxBuffer: 1 << 28 };
  return new Promise((resolve, reject) => {
    const child = execFile(command, args, options, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(failureOf(command, error, stderr));
    });
    // A command that refuses its options does not read.
    child.stdin?.on('error', () => {});
    child.stdin?.end(stdin);
  });
}

function failureOf(command: string, error: ExecFileException, stderr: string): ConclaveError {
  if (codeOf(error) === 'ENOENT') {
    const message = `there is no ${command} here: run this where Slurm's commands are`;
    return new ConclaveError('USAGE', message, { cause: error });
  }
  const output = stderr.trim().split('\n').join('; ') || error.message;
  return new ConclaveError('REFUSED', `Slurm refused: ${output}`, { cause: error });
}
