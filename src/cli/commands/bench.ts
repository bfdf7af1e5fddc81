/** `conclave bench`: runs the benchmarks of `bench/`. */
import { ConclaveError } from '../../support/errors.js';
import { defineCommand } from '../command.js';
import { assignments, decimal, integer, text, toggle } from '../options.js';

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
      readonly html?: string;
      readonly runs?: number;
      readonly against?: readonly string[];
    },
    output: {
      readonly write: (text: string) => void;
      readonly columns: number;
      readonly progress: (message: string) => void;
      readonly signal: AbortSignal;
    },
  ): Promise<void>;
}

export const bench = defineCommand({
  name: 'bench',
  summary: 'benchmark throughput, latency and election time',
  usage: '[name…] [options]',
  operands: [
    {
      name: 'name',
      text: 'the benchmarks to run (default: all)',
      isRequired: false,
      isVariadic: true,
    },
  ],
  options: {
    list: toggle('--list', 'list the benchmarks and their options'),
    quick: toggle('--quick', 'use fewer and smaller runs, which take seconds instead of minutes'),
    html: text('--html <file>', {
      text: 'also write a self-contained HTML report with plots',
      initial: undefined,
      shown: 'none',
    }),
    runs: integer('--runs <n>', {
      text: 'measured runs per benchmark, 1 to 1000',
      min: 1,
      max: 1000,
      initial: undefined,
      shown: 'depends on the benchmark',
    }),
    seed: integer('--seed <n>', {
      text: 'seed for the generated workload, 0 to 4294967295',
      min: 0,
      max: 2 ** 32 - 1,
      initial: 1,
    }),
    size: decimal('--size <n>', {
      text: 'short for --option size=<n>; --list shows the unit',
      min: 0,
      max: 2 ** 40,
      initial: undefined,
      shown: 'depends on the benchmark',
    }),
    against: text('--against <peers>', {
      text: 'run the same workload on etcd, redis or both (etcd,redis), if installed',
      initial: undefined,
      shown: 'none',
    }),
    option: assignments('--option <name=value>', {
      text: 'set a benchmark option that --list shows; repeatable',
      shown: 'depends on the benchmark',
    }),
  },
  notes: [
    'Run benchmarks on an idle machine. Each result shows the median and the spread of the ' +
      'measured runs.',
  ],
  examples: [
    { line: 'bench --list', does: 'list the benchmarks' },
    { line: 'bench step --quick', does: 'run one benchmark in a few seconds' },
    { line: 'bench --json --html bench.html > bench.json', does: 'save the results' },
  ],
  run: async ({ operands, values, output, signal }) => {
    const { bench } = await loadBenchmarks();
    const { html, runs, size, option, against, ...rest } = values;
    await bench(
      {
        ...rest,
        names: operands,
        json: output.settings.json,
        options: size === undefined ? option : { size, ...option },
        ...(html === undefined ? {} : { html }),
        ...(runs === undefined ? {} : { runs }),
        ...(against === undefined ? {} : { against: against.split(',') }),
      },
      {
        write: (text) => output.write(text),
        columns: output.columns,
        progress: (message) => output.note(message),
        signal,
      },
    );
    return 0;
  },
});

async function loadBenchmarks(): Promise<BenchModule> {
  const address = new URL('../../../bench/main.js', import.meta.url);
  try {
    return (await import(address.href)) as BenchModule;
  } catch (cause) {
    throw new ConclaveError('INPUT', "cannot load the benchmarks; run 'npm ci' to build them", {
      cause,
    });
  }
}
