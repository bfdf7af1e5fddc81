/** The commands whose results the documentation publishes. */

export interface Step {
  /** The name of the step's marker in the documents. */
  readonly name: string;
  /** The arguments of `conclave bench` in a full run. */
  readonly full: string;
  /** The arguments with `--quick`. */
  readonly quick: string;
  /** The step is stopped after this time, so that it cannot use up the time of later steps. */
  readonly secondsMax: number;
}

/** The limit of the whole run. */
export const SECONDS_MAX = 1_320;
/** A step with a `--duration` may overrun it by this much. */
const OVERRUN_SECONDS = 25;

function timed(name: string, words: string, full: number, quick: number): Step {
  const secondsMax = full + OVERRUN_SECONDS;
  return {
    name,
    full: `${words} --duration ${full}s`,
    quick: `${words} --duration ${quick}s`,
    secondsMax,
  };
}

function sized(name: string, secondsMax: number, full: string, quick = full): Step {
  return { name, full: `${name} ${full}`, quick: `${name} ${quick}`, secondsMax };
}

/**
 * The most important steps come first. The limits of those up to `scaling` add up to less than
 * `SECONDS_MAX`. All steps together take about 17 minutes on two idle cores.
 */
export const STEPS: readonly Step[] = [
  timed('cluster', 'throughput --against etcd --option servers=3 --option details=0', 180, 20),
  timed('election', 'election', 150, 24),
  timed('failover', 'failover', 100, 24),
  sized('mailbox', 80, '--quick', '--quick --runs 1'),
  sized('mapreduce', 120, '--size 50 --runs 1', '--size 5 --runs 1'),
  timed('scaling', 'scaling', 45, 10),
  timed('server', 'throughput --against redis', 120, 20),
  sized('durable', 240, '--runs 1 --option idle=250000', '--quick'),
  sized('step', 30, '--quick'),
  sized('restart', 50, '--quick --runs 2', '--quick'),
  sized('backup', 150, '--runs 1', '--quick'),
  sized('memory', 100, '--option keys=100000', '--option keys=20000'),
];
