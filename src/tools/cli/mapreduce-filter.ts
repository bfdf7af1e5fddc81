/**
 * `conclave mapreduce map <app>` and `… reduce <app>`: filters on standard input and output, for
 * Hadoop Streaming, Spark's `pipe` and the shell.
 */
import { once } from 'node:events';
import { ConclaveError } from '../../runtime/support/errors.js';
import {
  type FilterOptions,
  filterMap,
  filterReduce,
} from '../../services/mapreduce/external/filters.js';
import { linesOf } from '../../services/mapreduce/external/pair-lines.js';
import type { ExitCode } from './command.js';
import type { MapReduceInvocation } from './commands/mapreduce.js';

/** The options that a filter accepts. The surrounding engine controls everything else. */
const OPTIONS = ['pattern', 'encoding', 'combine', 'format', 'memoryBytes'];

export async function runFilter(invocation: MapReduceInvocation): Promise<ExitCode> {
  const { operands, values, given, output, signal } = invocation;
  const [which = '', app, ...rest] = operands;
  if (app === undefined || rest.length > 0) {
    const what = 'a filter from standard input to standard output';
    throw new ConclaveError('USAGE', `usage: conclave mapreduce ${which} <app>, ${what}`);
  }
  const wrong = Object.keys(values).find((name) => given.has(name) && !OPTIONS.includes(name));
  if (wrong !== undefined) {
    const taken = '--pattern, --encoding, --combine, --format and --memory';
    throw new ConclaveError('USAGE', `mapreduce ${which} is a filter: it takes ${taken} only`);
  }
  const { pattern, encoding, combine, format, memoryBytes } = values;
  const options: FilterOptions = {
    ...{ app, pattern, encoding, combine, memoryBytes, signal },
    format,
    write: resultWriter(signal),
    warn: (message) => output.warn(message),
  };
  let problem = 'called process.exit(0) before the end of its input; remove the call';
  const onIdle = (): void => {
    problem = 'awaits a promise that never settles; make the promise resolve or reject';
  };
  // The app runs in this process, and an exit code of 0 would pass off partial output as complete.
  const onExit = (code: number): void => {
    if (code !== 0) return;
    output.fail(new ConclaveError('APP', `${app} ${problem}`));
    process.exitCode = 1;
  };
  process.on('beforeExit', onIdle).on('exit', onExit);
  try {
    if (which === 'map') await filterMap(options);
    else await filterReduce(options, linesOf(process.stdin));
  } finally {
    process.off('beforeExit', onIdle).off('exit', onExit);
  }
  return 0;
}

/** Reserves standard output for the result, and redirects the app's output to standard error. */
function resultWriter(signal: AbortSignal): (text: string) => Promise<void> {
  const { stdout, stderr } = process;
  const write = stdout.write.bind(stdout) as (text: string) => boolean;
  stdout.write = stderr.write.bind(stderr) as typeof stdout.write;
  return async (text) => {
    signal.throwIfAborted();
    if (!write(text)) await once(stdout, 'drain', { signal });
  };
}
