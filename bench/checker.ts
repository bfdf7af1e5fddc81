/**
 * Measures the throughput of the linearizability checker. Each history shape is parsed from JSON
 * lines in memory and then checked; a separate row gives the share of time spent parsing. Some
 * shapes are also checked with a model that has only `init` and `step`, which measures the general
 * search.
 */
import { models, parseHistory, verify } from '../src/tools/checker/index.js';
import type { Model } from '../src/tools/checker/model.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { type HistoryShape, linearizableHistory } from './histories.js';

interface Shape extends Omit<HistoryShape, 'seed' | 'operations'> {
  readonly name: string;
  /** The history's length as a fraction of the `operations` option. */
  readonly share: number;
  /** True if the general search is fast enough on this shape to be measured too. */
  readonly hasGeneralRun?: boolean;
}

const ONE_KEY = { clients: 20, keys: 1, share: 0.1 } as const;

const SHAPES: readonly Shape[] = [
  {
    ...{ name: '50 clients, 1000 keys', model: 'kv', share: 1 },
    ...{ clients: 50, keys: 1000, inFlight: 50, hasGeneralRun: true },
  },
  { ...ONE_KEY, name: 'one key, 4 in flight', model: 'kv', inFlight: 4, hasGeneralRun: true },
  { ...ONE_KEY, name: 'one key, 7 in flight', model: 'kv', inFlight: 7 },
  { ...ONE_KEY, name: 'one key, 20 in flight', model: 'kv', inFlight: 20 },
  { ...ONE_KEY, name: 'one key, 20 in flight, 100 values', model: 'kv', inFlight: 20, values: 100 },
  { ...ONE_KEY, name: 'register, 20 in flight', model: 'register', inFlight: 20 },
  { ...ONE_KEY, name: 'versioned-kv, 20 in flight', model: 'versioned-kv', inFlight: 20 },
  { ...ONE_KEY, name: 'lock, 20 in flight', model: 'lock', inFlight: 20 },
];

const perSecond = (operations: number, ms: number): number => (operations * 1000) / ms;

function checked<State>(history: ReturnType<typeof parseHistory>, model: Model<State>): number {
  const started = performance.now();
  const { verdict } = verify(history, model);
  if (verdict !== 'linearizable')
    throw new Error(`a linearizable history got the verdict ${verdict}`);
  return performance.now() - started;
}

function measureShape(shape: Shape, operations: number, seed: number): Row[] {
  const history = linearizableHistory({ ...shape, operations, seed });
  const text = history.map((operation) => `${JSON.stringify(operation)}\n`).join('');
  const model = models[shape.model] as Model;
  const started = performance.now();
  const parsed = parseHistory(text, (operation) => model.refuse?.(operation));
  const parseMs = performance.now() - started;
  const totalMs = parseMs + checked(parsed, model);
  const rate = (ms: number) => ({ unit: 'operations/s', value: perSecond(operations, ms) });
  const rows: Row[] = [
    { name: shape.name, ...rate(totalMs) },
    {
      name: `${shape.name}: share of reading`,
      cell: { case: shape.name, column: 'parsing' },
      unit: '%',
      value: (100 * parseMs) / totalMs,
    },
  ];
  if (shape.hasGeneralRun === true) {
    const { name, init, step } = model;
    const anyMs = parseMs + checked(parsed, { name, init, step });
    rows.push({
      name: `${shape.name}, as any model`,
      cell: { case: shape.name, column: 'general model' },
      ...rate(anyMs),
    });
  }
  return rows;
}

function measure({ option, run, seed, signal }: RunContext): readonly Row[] {
  return SHAPES.flatMap((shape) => {
    signal.throwIfAborted();
    return measureShape(shape, Math.ceil(option('operations') * shape.share), seed + run);
  });
}

export const checkerBenchmark: Benchmark = {
  name: 'checker',
  description: 'linearizability checker throughput by history shape, including JSON parsing',
  options: [
    {
      name: 'operations',
      unit: 'operations',
      description: 'length of the many-key history; single-key histories are a tenth as long',
      value: 100_000,
      quick: 30_000,
    },
  ],
  runs: { full: 7, quick: 2 },
  comparisons: SHAPES.filter(({ hasGeneralRun }) => hasGeneralRun).map(({ name }) => ({
    of: name,
    to: `${name}, as any model`,
  })),
  run: measure,
};
