/** The commands whose results the documentation publishes. */

export interface Step {
  /** The name of the step's marker in the documents. */
  readonly name: string;
  /** The arguments of `conclave bench` in a full run. */
  readonly full: string;
  /** The arguments with `--quick`. Default: the same as `full`. */
  readonly quick?: string;
}

function timed(name: string, words: string, full: number, quick: number): Step {
  return { name, full: `${words} --duration ${full}s`, quick: `${words} --duration ${quick}s` };
}

/** The timed steps take about 7 minutes, and the others about 4 minutes on two cores. */
export const STEPS: readonly Step[] = [
  timed('cluster', 'throughput --against etcd --option servers=3 --option details=0', 50, 14),
  timed('server', 'throughput --against redis', 60, 20),
  timed('scaling', 'scaling', 40, 10),
  timed('election', 'election', 170, 24),
  timed('failover', 'failover', 120, 15),
  { name: 'mapreduce', full: 'mapreduce --size 50 --runs 1', quick: 'mapreduce --size 5 --runs 1' },
  { name: 'mailbox', full: 'mailbox --quick', quick: 'mailbox --quick --runs 1' },
  { name: 'restart', full: 'restart --quick --runs 2', quick: 'restart --quick' },
  { name: 'memory', full: 'memory --option keys=100000', quick: 'memory --option keys=20000' },
  { name: 'scripts', full: 'scripts --against redis --option operations=30000 --runs 1' },
  { name: 'step', full: 'step --quick' },
  { name: 'checker', full: 'checker --quick --runs 1' },
  { name: 'sim', full: 'sim --quick --option seeds=0 --runs 1' },
  { name: 'recovery', full: 'recovery --option megabytes=10 --runs 1' },
  { name: 'watching', full: 'watching --quick --runs 1' },
  { name: 'slurm', full: 'slurm --size 20 --runs 1', quick: 'slurm --size 2 --runs 1' },
];
