/** Measures several cases in short alternating rounds, so that drift affects them all equally. */
import type { Cell, Row, RunContext } from '../framework/benchmark.js';
import { Budget } from '../framework/budget.js';
import { summarise } from '../framework/statistics.js';
import { checkPort } from '../peers/answer-check.js';
import { type Load, type LoadGenerator, Measurement } from './generator.js';

/** One load on one system. */
export interface Case {
  /** The name of the throughput row. The latency rows append `, p50` and `, p99`. */
  readonly name: string;
  readonly generator: LoadGenerator;
  readonly load: Load;
  readonly rounds: number;
  /** The length of a round relative to other cases. Default 1. */
  readonly weight?: number;
  /** If set, the case runs this many operations in total, regardless of the time budget. */
  readonly operations?: number | undefined;
  /** If set, a second client on this Redis port verifies replies during the first round. */
  readonly checkedPort?: number | undefined;
}

/** A round never gets less time than this, even if the budget is used up. */
const ROUND_MS_MIN = 40;
const CHECKED_OPERATIONS = 100_000;

/**
 * Runs the rounds of all cases within `ms`. Every second round runs in reverse order. If time runs
 * out, the later rounds are left out for all cases alike.
 */
export async function interleave<T extends Case>(
  cases: readonly T[],
  ms: number,
  { progress, signal }: RunContext,
): Promise<Map<T, Measurement>> {
  const results = new Map(cases.map((each) => [each, new Measurement()]));
  const rounds = Math.max(0, ...cases.map((each) => each.rounds));
  const steps = Array.from({ length: rounds }, (_, round) => {
    const active = cases.filter((each) => round < each.rounds);
    return (round % 2 === 0 ? active : active.reverse()).map((each) => ({ each, round }));
  }).flat();
  const budget = new Budget(ms / 1000);
  const isTimed = cases.every(({ operations }) => operations === undefined);
  let current = 0;
  for (const [{ each, round }, share] of budget.divide(steps, (step) => step.each.weight ?? 1)) {
    signal.throwIfAborted();
    if (isTimed && round > current && budget.remainingMs < ROUND_MS_MIN * cases.length) break;
    current = round;
    progress(each.name);
    const { generator, load, operations, checkedPort } = each;
    const limit =
      operations === undefined
        ? { ms: Math.max(ROUND_MS_MIN, share) }
        : { ms: Infinity, operations: Math.ceil(operations / each.rounds) };
    const over = new AbortController();
    const isChecked = checkedPort !== undefined && round === 0;
    await Promise.all([
      generator.run(load, limit, results.get(each)).finally(() => over.abort()),
      isChecked ? checkPort(checkedPort, CHECKED_OPERATIONS, over.signal) : 0,
    ]);
  }
  return results;
}

/** Returns the throughput, p50 and p99 rows of a case. Without `cell`, they are detail rows. */
export function rowsOf(name: string, result: Measurement, cell?: Omit<Cell, 'column'>): Row[] {
  const place = (column: string) => (cell ? { cell: { ...cell, column } } : { isDetail: true });
  const { rates, mediansMs } = result;
  const [p50, p99] = [result.latencyMs(0.5) as number, result.latencyMs(0.99)];
  return [
    { name, unit: 'operations/s', value: summarise(rates).median, samples: rates, ...place('') },
    { name: `${name}, p50`, unit: 'ms', value: p50, samples: mediansMs, ...place('p50') },
    ...(p99 === undefined
      ? []
      : [{ name: `${name}, p99`, unit: 'ms', value: p99, ...place('p99') }]),
  ];
}
