/** The options that several benchmarks share. */
import { type LinkSettings, PLAIN_LINK } from '../../src/runtime/router/link-settings.js';
import { usage } from '../../src/runtime/support/errors.js';
import type { BenchmarkOption, RunContext } from './benchmark.js';

export const CLIENTS_RANGE = [1, 100_000] as const;
export const SECONDS_RANGE = { range: [0.001, 30 * 86_400], isFractional: true } as const;

export const VALUE_SIZE_OPTION: BenchmarkOption = {
  name: 'size',
  unit: 'bytes',
  value: 256,
  range: [0, 512 * 2 ** 20],
  description: 'value size',
};

export const CORPUS_SIZE_OPTION: BenchmarkOption = {
  name: 'size',
  unit: 'MB',
  value: 200,
  quick: 20,
  range: [0.001, 1_000_000],
  isFractional: true,
  description: 'size of the corpus',
};

export const LOSS_OPTION: BenchmarkOption = {
  name: 'loss',
  unit: '%',
  value: 0,
  range: [0, 99],
  isFractional: true,
  description: 'share of the messages between nodes that are lost',
};

export const LATENCY_OPTION: BenchmarkOption = {
  name: 'latency',
  unit: 'ms',
  value: 0,
  range: [0, 10_000],
  isFractional: true,
  description: 'one-way delay of every message between nodes',
};

/** `--timeout` sets both. The default 0 selects the benchmark's own timeouts. */
export const TIMEOUT_OPTIONS: readonly BenchmarkOption[] = ['from', 'to'].map((name) => ({
  name,
  unit: 'ms',
  value: 0,
  range: [2, 60_000],
  isFractional: true,
  flag: 'timeout',
  automatic: 'as shipped',
  description: `${name === 'from' ? 'minimum' : 'maximum'} election timeout`,
}));

/** The timeouts and the latency of real servers. With more latency, no leader is stable. */
export const SERVER_OPTIONS: readonly BenchmarkOption[] = [
  ...TIMEOUT_OPTIONS.map((it) => ({ ...it, range: [50, 60_000] as const })),
  { ...LATENCY_OPTION, range: [0, 100] },
];

export function validateServerOptions(benchmark: string, { option }: RunContext): void {
  const from = option('from');
  if (option('to') !== 2 * from || !Number.isInteger(from)) {
    throw usage(
      `in ${benchmark}, --timeout must run from a whole number of ms to twice that, ` +
        'such as 200-400, because servers accept only such ranges',
    );
  }
  if (from === 0 || 2 * option('latency') < from) return;
  throw usage(
    `no leader can stay, because a round trip (${2 * option('latency')} ms) is not shorter than ` +
      `the timeout (${from} ms): lower --latency or raise --timeout`,
  );
}

export function durationOption(value: number, quick: number): BenchmarkOption {
  const description = 'time budget of a run, including startup and warm-up';
  const range = [1, 86_400] as const;
  return { name: 'duration', unit: 's', value, quick, range, isFractional: true, description };
}

export function isToggle({ unit }: BenchmarkOption): boolean {
  return unit === '(1: yes)';
}

/** Describes a value for a reader: `256 bytes`, `on`, `by time`. A plain count has no unit. */
export function describeValue(option: BenchmarkOption, value: number): string {
  if (option.automatic !== undefined && value === option.value) return option.automatic;
  if (isToggle(option)) return value === 0 ? 'off' : 'on';
  const number = value.toLocaleString('en-US');
  if (option.unit === '%') return `${number}%`;
  if (option.unit === '1/s') return `${number}/s`;
  return /^(bytes|MB|[mµ]?s|.+\/s)$/.test(option.unit) ? `${number} ${option.unit}` : number;
}

/** The faults on the links between nodes. */
export interface LinkFaults {
  readonly lossPercent: number;
  readonly latencyMs: number;
}

export function linkFaultsOf({ option }: RunContext): LinkFaults {
  return { lossPercent: option('loss'), latencyMs: option('latency') };
}

/** Returns phrases such as `5% loss`. The list is empty if the links have no faults. */
export function describeFaults({ lossPercent, latencyMs }: LinkFaults): string[] {
  return [
    ...(lossPercent > 0 ? [`${lossPercent}% loss`] : []),
    ...(latencyMs > 0 ? [`${latencyMs} ms latency`] : []),
  ];
}

export function linkSettings({ lossPercent, latencyMs }: LinkFaults): LinkSettings {
  const micros = Math.round(1000 * latencyMs);
  const delay = micros > 0 ? ({ kind: 'constant', micros } as const) : PLAIN_LINK.delay;
  return { ...PLAIN_LINK, dropPpm: Math.round(10_000 * lossPercent), delay };
}
