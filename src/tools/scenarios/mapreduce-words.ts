/** Reads the word counts from the files that a job's tasks have written, for the visualizer. */
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { JobContext } from '../../../machines/mapreduce/job-state.js';
import type { TaskState } from '../../../machines/mapreduce/task.js';
import type { DataRow } from '../sim/scenario.js';
import type { SimJob } from './mapreduce-app.js';
import type { SimFiles } from './mapreduce-files.js';

export class JobWords {
  readonly #job: SimJob;
  readonly #files: SimFiles;
  /** The row of each finished attempt, or of each map's input while it has no such attempt. */
  readonly #rows = new WeakMap<object, DataRow>();

  constructor(job: SimJob, files: SimFiles) {
    this.#job = job;
    this.#files = files;
  }

  /** Returns the finished reduces, which hold the job's result, and then all maps. */
  rowsOf(job: JobContext | undefined): readonly DataRow[] {
    const reduces = (job?.reduces ?? []).flatMap((task, index) => {
      const { winner } = task.context;
      if (winner === null) return [];
      return getOrAdd(this.#rows, winner, () => {
        return { name: `reduce ${index}`, source: 'all maps', cells: this.#countsOf(task) };
      });
    });
    const maps = this.#job.plan.map(({ splits, index }) => {
      const task = job?.maps[index];
      return getOrAdd(this.#rows, task?.context.winner ?? splits, () => {
        const texts = splits.map((it) => this.#job.inputs[it.input]?.slice(it.start, it.end));
        return { name: `map ${index}`, source: texts.join(''), cells: this.#countsOf(task) };
      });
    });
    return [...reduces, ...maps];
  }

  /** A map writes a line with the count 1 for each occurrence, and a reduce one line per word. */
  #countsOf(task: TaskState | undefined): DataRow['cells'] {
    const files = task?.context.winner?.files ?? [];
    const text = files.map((file) => this.#files.read(file) ?? '').join('');
    const counts = new Map<string, number>();
    for (const [, word = '', count] of text.matchAll(/^(\w+)\s(\d+)\s/gm)) {
      counts.set(word, (counts.get(word) ?? 0) + Number(count));
    }
    return [...counts].map(([key, count]) => ({ key, value: String(count) }));
  }
}
