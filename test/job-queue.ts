/** Runs jobs a few at a time. The longest start first, so that none runs alone at the end. */

export interface Job {
  readonly expectedSeconds: number;
  run(): Promise<void>;
}

export async function runJobs(jobs: readonly Job[], concurrency: number): Promise<void> {
  const waiting = jobs.toSorted((a, b) => b.expectedSeconds - a.expectedSeconds);
  const work = async (): Promise<void> => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) await job.run();
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}
