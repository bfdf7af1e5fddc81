/** The threads that run `lab-worker.ts`. */
import { TaskPool } from '../../../runtime/host/task-pool.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { labOf } from '../../labs/course.js';
import { pathOf, type TestName } from '../../labs/lab-test.js';
import { isGoCode } from '../../labs/user-raft.js';
import { BusyLoop, guarded } from './go/busy-loop.js';
import { withJumpLimit } from './go/module-limits.js';
import type { Jobs, LabTask, TaskResult, WorkerSettings } from './lab-worker.js';

export class LabPool {
  /** The environment variables that a Raft in Go has read so far. */
  readonly variables: Record<string, string> = {};
  readonly #pool: TaskPool<LabTask, TaskResult>;
  readonly #code: WorkerSettings['code'];
  readonly #signal: AbortSignal;

  constructor(settings: WorkerSettings, threads: number, signal: AbortSignal) {
    this.#code = settings.code;
    this.#signal = signal;
    this.#pool = new TaskPool({
      what: `a thread of --jobs ${threads}`,
      filename: new URL('./lab-worker.js', import.meta.url).href,
      maxThreads: threads,
      idleTimeout: Number.POSITIVE_INFINITY,
      workerData: settings,
    });
  }

  /** Returns the user's code with the variables and the limit that a page needs. */
  codeForPage(): WorkerSettings['code'] {
    const code = this.#code;
    if (!isGoCode(code)) return code;
    const wasm = withJumpLimit(Buffer.from(code.program.wasm, 'base64')).toString('base64');
    return { ...code, program: { ...code.program, wasm, environment: this.variables } };
  }

  /** If Go is in a busy loop, ends its thread, and rejects with an `INPUT` error. */
  async call<J extends keyof Jobs>(
    job: J,
    test: TestName,
    seeds: readonly number[],
  ): Promise<ReturnType<Jobs[J]>> {
    const task = { job, path: pathOf(test), seeds };
    const stop = new AbortController();
    const signal = AbortSignal.any([this.#signal, stop.signal]);
    const run = (it: LabTask) => this.#pool.run(it, { signal });
    const running = isGoCode(this.#code)
      ? guarded(this.#code.program.files, (pulse) => run({ ...task, pulse }))
      : run(task);
    const { result, variables } = await running.catch((error: unknown) => {
      if (!(error instanceof BusyLoop)) throw error;
      stop.abort();
      const name = `${labOf(test).id}/${test.name}`;
      throw new ConclaveError('INPUT', `cannot run ${name}, seed ${seeds[0]}: ${error.message}`, {
        cause: error,
      });
    });
    Object.assign(this.variables, variables);
    return result as ReturnType<Jobs[J]>;
  }

  destroy(): Promise<void> {
    return this.#pool.destroy();
  }
}
