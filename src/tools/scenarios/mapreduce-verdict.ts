/** The final check of the `mapreduce` scenario: did the job end with the right result? */
import type { ClientNews, JobStatusResult } from '../../../machines/mapreduce/messages.js';
import { badRecords, type SimJob, sequentialRun } from './mapreduce-app.js';

export interface Ending {
  readonly job: SimJob;
  /** The client's last report to the coordinator. */
  readonly news: ClientNews;
  /** The contents of the committed output files. */
  readonly committed: readonly string[];
  readonly sometimes: (what: string) => void;
}

/** Returns a violation, or undefined. */
export function checkJob(status: JobStatusResult, ending: Ending): string | undefined {
  const { job, news, sometimes } = ending;
  const isPoisoned = job.variant === 'poison';
  const message = status.failure?.message ?? '';
  if (status.phase === 'cancelled') {
    sometimes('mapreduce: job cancelled');
    return news.type === 'cancel' ? undefined : 'the job was cancelled without a request';
  }
  if (status.phase === 'failed') {
    sometimes('mapreduce: job failed permanently');
    if (news.type === 'commitFailed' && message === news.message) return undefined;
    if (!isPoisoned) return `the job failed: ${message}`;
    return /^(map|reduce) task \d+/.test(message) ? undefined : 'the failure names no task';
  }
  if (isPoisoned) return `the job ended as ${status.phase} in spite of a poisoned record`;
  if (news.type !== 'committed') return `the job ended as ${status.phase} without its output`;
  return checkSkipped(status, ending) ?? checkOutput(ending) ?? checkCounters(status, ending);
}

/** Every attempt adds 1 to the counter of its phase, but only a task's winner may count. */
function checkCounters({ report }: JobStatusResult, { job }: Ending): string | undefined {
  const { map = 0, reduce = 0 } = Object.fromEntries(report?.named ?? []);
  if (map === job.plan.length && reduce === job.reduces) return undefined;
  const tasks = `${job.plan.length} maps and ${job.reduces} reduces`;
  return `the counters show ${map} maps and ${reduce} reduces, but the job has ${tasks}`;
}

function checkSkipped({ report }: JobStatusResult, { job, sometimes }: Ending): string | undefined {
  const skipped = report?.skipped.map((it) => `${it.input}:${it.offset}`).sort();
  const expected = badRecords(job).map((it) => `${it.input}:${it.offset}`);
  if (expected.length > 0) sometimes('mapreduce: bad record skipped');
  if (skipped?.join() === expected.sort().join()) return undefined;
  return `the job skipped the records [${skipped}], but the bad records are [${expected}]`;
}

/** S24: the output equals that of a sequential run, and uses only one attempt of each map. */
export function checkOutput({
  job,
  committed,
}: Pick<Ending, 'job' | 'committed'>): string | undefined {
  const tags = new Map<string, string>();
  const plain = committed.map((text) =>
    text.replaceAll(/ (\d+)=(\S+)/g, (_, map: string, tag: string) => {
      tags.set(`${map}=${tag}`, map);
      return '';
    }),
  );
  const maps = [...tags.values()];
  if (new Set(maps).size < maps.length) {
    const mixed = [...tags.keys()].sort().join();
    return `S24: the output mixes two attempts of the same map task: ${mixed}`;
  }
  const expected = sequentialRun(job);
  if (committed.length !== expected.length) {
    const counts = `${committed.length}, but a sequential run produces ${expected.length}`;
    return `S24: the number of output files is ${counts}`;
  }
  const actual = plain.map((text) => text.replaceAll(/^\S+ 0\n/gm, ''));
  const wrong = expected.findIndex((text, i) => text !== actual[i]);
  if (wrong < 0) return undefined;
  return `S24: mr-out-${wrong} ${firstDifference(actual[wrong] ?? '', expected[wrong] ?? '')}`;
}

/** Describes the first line in which two different files differ. */
function firstDifference(actual: string, expected: string): string {
  const [found = [], wanted = []] = [actual, expected].map((it) => it.match(/.*\n|.+/g) ?? []);
  let at = 0;
  while (at < found.length && found[at] === wanted[at]) at++;
  const [has, lacks] = [found[at], wanted[at]].map((line) => {
    if (line === undefined) return 'nothing';
    return line.endsWith('\n') ? `"${line.slice(0, -1)}"` : `"${line}" without a newline`;
  });
  return `has ${has} in line ${at + 1}, but a sequential run produces ${lacks}`;
}
