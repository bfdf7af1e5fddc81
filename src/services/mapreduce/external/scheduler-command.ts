/** Runs a command of a cluster's scheduler, such as `sbatch` or `kubectl`. */
import { execFile } from 'node:child_process';
import { ConclaveError, codeOf } from '../../../runtime/support/errors.js';

export interface CommandOptions {
  readonly stdin: string;
  readonly env?: NodeJS.ProcessEnv;
  /** The command is killed after this long. Default: no limit. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

/** Resolves with the output. Rejects with `USAGE` if the command is missing, or with `REFUSED`. */
export function runSchedulerCommand(
  scheduler: 'Slurm' | 'Kubernetes',
  command: string,
  args: readonly string[],
  { stdin, env, timeoutMs = 0, signal }: CommandOptions,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const limits = { maxBuffer: 1 << 28, timeout: timeoutMs, killSignal: 'SIGKILL' } as const;
    const child = execFile(command, args, { env, signal, ...limits }, (cause, stdout, stderr) => {
      if (cause === null) return resolve(stdout);
      if (codeOf(cause) === 'ENOENT') {
        const remedy = `run this on a machine with ${scheduler}'s commands`;
        return reject(new ConclaveError('USAGE', `${command} was not found: ${remedy}`, { cause }));
      }
      if (cause.killed === true) {
        const call = `${command} ${args[0]}`;
        const message = `${scheduler} did not answer ${call} within ${timeoutMs / 1000} s`;
        return reject(new ConclaveError('REFUSED', message, { cause }));
      }
      const output = stderr.trim().split('\n').join('; ') || cause.message;
      reject(new ConclaveError('REFUSED', `${scheduler} refused: ${output}`, { cause }));
    });
    // A command that rejects its options exits without reading its input.
    child.stdin?.on('error', () => {});
    child.stdin?.end(stdin);
  });
}
