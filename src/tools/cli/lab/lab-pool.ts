/** The threads that run `lab-worker.ts`. */
import { TaskPool } from '../../../runtime/host/task-pool.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { labOf } from '../../labs/course.js';
import { pathOf, type TestName } from '../../labs/lab-test.js';
import { isGoCode } from '../../labs/user-raft.js';
import { BusyLoop, guarded } from './go/busy-loop.js';
import type { Jobs, LabTask, WorkerSettings } from './lab-worker.js';

export class LabPool {
  readonly #pool: TaskPool<LabTask, unknown>;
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

  /** Rejects with an `INPUT` error if Go is in a busy loop. Its thread runs until `destroy`. */
  async call<J extends keyof Jobs>(
    job: J,
    test: TestName,
    seeds: readonly number[],
  ): Promise<ReturnType<Jobs[J]>> {
    const task = { job, path: pathOf(test), seeds };
    const run = (it: LabTask) => {
      return this.#pool.run(it, { signal: this.#signal }) as Promise<ReturnType<Jobs[J]>>;
    };
    if (!isGoCode(this.#code)) return await run(task);
    try {
      return await guarded(this.#code.program.files, (pulse) => run({ ...task, pulse }));
    } catch (error) {
      if (!(error instanceof BusyLoop)) throw error;
      const name = `${labOf(test).id}/${test.name}`;
      const seed = seeds.length === 1 ? `seed ${seeds[0]}` : `seeds ${seeds[0]}..${seeds.at(-1)}`;
      throw new ConclaveError('INPUT', `cannot run ${name}, ${seed}: ${error.message}`);
    }
  }

  destroy(): Promise<void> {
    return this.#pool.destroy();
  }
}
