/** Runs jobs a few at a time. The longest start first, so that none runs alone at the end. */

export interface Job {
  readonly expectedSeconds: number;
  /** The job runs first, while no other job does. */
  readonly isAlone?: boolean;
  run(): Promise<void>;
}

export async function runJobs(jobs: readonly Job[], concurrency: number): Promise<void> {
  for (const job of jobs) if (job.isAlone) await job.run();
  const waiting = jobs
    .filter(({ isAlone }) => !isAlone)
    .sort((a, b) => b.expectedSeconds - a.expectedSeconds);
  const work = async (): Promise<void> => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) await job.run();
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}
