/** `conclave bench`: runs the benchmarks of `bench/`. */
import { ConclaveError } from '../../../runtime/support/errors.js';
import { defineCommand } from '../command.js';
import { assignments, integer, text, toggle } from '../options.js';
import type { ProgressStep } from '../progress.js';

/**
 * The exports of `bench/main.ts`. Code in `src/` must not import from `bench/`, so this file
 * declares the interface and loads the module by URL at run time.
 */
interface BenchModule {
  bench(
    request: {
      readonly names: readonly string[];
      readonly list: boolean;
      readonly json: boolean;
      readonly quick: boolean;
      readonly seed: number;
      readonly options: Readonly<Record<string, number>>;
      readonly overview: boolean;
      readonly verbose: boolean;
      readonly check: boolean;
      readonly flags: Readonly<Record<string, string | undefined>>;
      readonly html: string | undefined;
      readonly compare: string | undefined;
      readonly runs: number | undefined;
      readonly against: readonly string[] | undefined;
    },
    output: {
      readonly write: (text: string) => void;
      readonly writeFile: (file: string, text: string) => void;
      readonly columns: number;
      readonly progress: (message: string) => void;
      readonly bar: (step: ProgressStep) => void;
      readonly warn: (message: string) => void;
      readonly signal: AbortSignal;
    },
  ): Promise<boolean>;
}

/** A flag that sets a benchmark's option. The benchmark parses it, because it knows the unit. */
function setting(flags: string, help: string) {
  return text(flags, { text: help, shown: 'see --list' });
}

export const bench = defineCommand({
  name: 'bench',
  summary: 'benchmark throughput, latency and election time',
  usage: '[name…] [options]',
  operands: { '[name...]': 'the benchmarks to run (default: all)' },
  options: {
    list: toggle('--list', 'list the benchmarks and their options'),
    overview: toggle('--overview', "without a name: run the short summary of 'npm run bench'"),
    quick: toggle('--quick', 'use fewer and smaller runs, which take seconds instead of minutes'),
    nodes: setting('--nodes <n>', 'number of nodes or replicas'),
    timeout: setting('--timeout <min-max>', 'election timeout range in ms, such as 50-100'),
    loss: setting('--loss <percent>', 'share of the messages between nodes to lose, such as 5%'),
    latency: setting('--latency <time>', 'one-way delay between nodes, such as 10ms'),
    clients: setting('--clients <n>', 'number of concurrent clients'),
    rate: setting('--rate <n>', 'writes per second in the fixed-rate case'),
    size: setting('--size <size>', 'size of a value or of the input, such as 256 or 4KB'),
    groups: setting('--groups <n>', 'number of replica groups'),
    duration: setting('--duration <time>', 'time budget of a run, such as 30s or 2m'),
    compare: text('--compare <file>', {
      text: 'report the changes beyond noise since this output of --json',
    }),
    check: toggle('--check', "show the project's performance goals; exit with 1 if one is missed"),
    html: text('--html <file>', {
      text: 'also write a self-contained HTML report with plots',
    }),
    runs: integer('--runs <n>', {
      text: 'measured runs per benchmark',
      min: 1,
      max: 1000,
      shown: 'depends on the benchmark',
    }),
    seed: integer('--seed <n>', {
      text: 'seed for the generated workload',
      min: 0,
      max: 2 ** 32 - 1,
      initial: 1,
    }),
    against: text('--against <peers>', {
      text: 'run the same workload on etcd, redis, both (etcd,redis) or none',
      shown: 'those installed for failover and --overview, else none',
    }),
    option: assignments('--option <name=value>', {
      text: 'set a benchmark option that --list shows; repeatable',
      shown: 'depends on the benchmark',
    }),
  },
  notes: [
    'Run benchmarks on an idle machine. Each prints a table with a row per case. --verbose lists ' +
      'every value with its range over the runs.',
  ],
  examples: [
    { line: 'bench --overview', does: 'throughput, election time and failover, in brief' },
    { line: 'bench election --quick --loss 5%', does: 'see how packet loss slows elections' },
    { line: 'bench throughput --quick --against etcd', does: 'compare with etcd' },
    { line: 'bench step --json > old.json', does: 'save results for --compare' },
  ],
  run: async ({ operands, values, output, signal }) => {
    const { bench } = await loadBenchmarks();
    const { list, overview, quick, check, seed, html, compare, runs, option, against } = values;
    const { nodes, timeout, loss, latency, clients, rate, size, groups, duration } = values;
    const { json, verbose } = output.settings;
    output.reserve(html);
    const progress = output.progress();
    const meetsGoals = await bench(
      {
        ...{ list, overview, quick, check, seed, html, compare, runs, json, verbose },
        names: operands,
        flags: { nodes, timeout, loss, latency, clients, rate, size, groups, duration },
        options: option,
        against: against?.split(','),
      },
      {
        write: (text) => output.write(text),
        writeFile: (file, text) => output.writeFile('report', file, text),
        columns: output.columns,
        progress: (message) => output.detail(message),
        bar: (step) => progress.update(step),
        warn: (message) => output.warn(message),
        signal,
      },
    );
    return meetsGoals ? 0 : 1;
  },
});

async function loadBenchmarks(): Promise<BenchModule> {
  const address = new URL('../../../../bench/main.js', import.meta.url);
  try {
    return (await import(address.href)) as BenchModule;
  } catch (cause) {
    throw new ConclaveError('INPUT', "cannot load the benchmarks; run 'npm ci' to build them", {
      cause,
    });
  }
}
