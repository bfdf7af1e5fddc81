/** Renders `bench --list`: the benchmarks by subject, each with its options. */
import { hanging } from '../../src/tools/cli/hanging.js';
import type { Benchmark, BenchmarkOption } from './benchmark.js';
import { flagOf } from './flags.js';
import { describeValue, isToggle } from './options.js';

type Listed = Pick<Benchmark, 'name' | 'description' | 'options'>;

/** The benchmarks that are not named here come last, as internals. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Main benchmarks': ['throughput', 'election', 'failover'],
  'Shards and scaling': ['capacity', 'migration'],
  'Storage and memory': ['memory', 'restart', 'recovery', 'backup', 'amplification', 'soak'],
  Workloads: ['store', 'durable', 'reads', 'scripts', 'mapreduce', 'slurm'],
};
const NAME_WIDTH = 18;
const HINT = "Set NAME=N with --option NAME=N. 'bench --list BENCHMARK' lists only one benchmark.";

function optionLine(option: BenchmarkOption): [name: string, text: string] {
  const flag = flagOf(option);
  const name = flag ? `--${flag}` : `${option.name}=${isToggle(option) ? '0|1' : 'N'}`;
  const text =
    flag === 'timeout' ? 'election timeout range in ms, such as 200-400' : option.description;
  return [name, `${text} (default: ${describeValue(option, option.value)})`];
}

export function listText(benchmarks: readonly Listed[], columns: number): string {
  const line = (name: string, text: string) =>
    hanging(`${name} `.padEnd(NAME_WIDTH), text, columns);
  const entry = ({ name, description, options }: Listed): string => {
    // Both ends of a timeout range share one flag, and so one line.
    const lines = [...new Map(options.map(optionLine))].map(([it, text]) => line(`  ${it}`, text));
    return [line(name, description), ...lines].join('\n');
  };
  const grouped = Object.values(GROUPS).flat();
  const others = benchmarks.map(({ name }) => name).filter((name) => !grouped.includes(name));
  const blocks = Object.entries({ ...GROUPS, Internals: others }).flatMap(([title, names]) => {
    const members = names.flatMap((name) => benchmarks.filter((it) => it.name === name));
    return members.length === 0
      ? []
      : [`${title}\n${'─'.repeat(title.length)}\n${members.map(entry).join('\n\n')}`];
  });
  return [...blocks, hanging('', HINT, columns)].join('\n\n');
}
