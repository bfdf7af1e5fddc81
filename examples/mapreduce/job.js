/**
 * Runs latency.js over the files in logs/, and writes the result to out/. It kills one of the two
 * workers to show that the job survives. The command line can run the same app:
 *
 *     npx --no conclave mapreduce ./latency.js logs --out out --force
 */
import { readFileSync } from 'node:fs';
import { mapReduce } from 'conclave';

const { files } = await mapReduce({
  app: new URL('./latency.js', import.meta.url),
  inputs: ['logs'],
  out: 'out',
  force: true, // Replace the output of an earlier run.
  workers: 2,
  reduces: 1,
  onStart: (job) => job.killWorker(job.workers()[0]),
});
for (const file of files) process.stdout.write(readFileSync(file));
