/** Aggregates the transition and code coverage of many seeds for `conclave sim --coverage`. */

import { ConclaveError } from '../../runtime/support/errors.js';
import { type ChartTransition, TRANSITIONS } from '../sim/coverage.js';
import { reasonOfCode, reasonOfTransition, type Side } from '../sim/coverage-reasons.js';
import type { SeedCoverage } from './run-seed.js';
import { type CodeReport, type UncoveredBlock, UncoveredCode } from './uncovered-code.js';

/** A transition, with the number of seeds that took it. */
export interface CountedTransition extends ChartTransition {
  readonly taken: number;
  /** The number of seeds in which the guard was false, or null if there is no guard. */
  readonly refused: number | null;
}

interface Reasoned {
  /**
   * Why no seed can reach this. Null means that no reason is known, so a scenario should be added
   * to cover it.
   */
  readonly reason: string | null;
}

export interface UncoveredTransition extends ChartTransition, Reasoned {
  readonly side: Side;
}

export interface CoverageReport extends CodeReport {
  /** Identifies the build. Only reports of the same build can be merged. */
  readonly build: string;
  /** The number of outcomes: one per transition (taken), plus one per guard (refused). */
  readonly ways: number;
  readonly litWays: number;
  /** Charts that no seed ran. Their transitions are not counted in `ways`. */
  readonly idleCharts: readonly string[];
  readonly transitions: readonly CountedTransition[];
  readonly dark: readonly UncoveredTransition[];
  readonly code: readonly (UncoveredBlock & Reasoned)[];
}

export class SimCoverage {
  readonly #counts = new Array<number>(2 * TRANSITIONS.length).fill(0);
  readonly #code = new UncoveredCode();

  add({ marks, loaded, code }: SeedCoverage): void {
    for (const [at, mark] of marks.entries()) this.#counts[at] = (this.#counts[at] ?? 0) + mark;
    this.#code.addLoaded(loaded);
    this.#code.add(code);
  }

  /** Merges an earlier report. Throws a `USAGE` error if it comes from a different build. */
  addReport(report: CoverageReport): void {
    const { build, transitions } = report;
    if (build !== this.#code.build()) {
      throw new ConclaveError('USAGE', 'the coverage comes from another build; measure it again');
    }
    for (const [at, { taken, refused }] of transitions.entries()) {
      this.#counts[2 * at] = (this.#counts[2 * at] ?? 0) + taken;
      this.#counts[2 * at + 1] = (this.#counts[2 * at + 1] ?? 0) + (refused ?? 0);
    }
    this.#code.addReport(report);
  }

  report(): CoverageReport {
    const transitions = TRANSITIONS.map((way, at): CountedTransition => {
      const [taken = 0, refused = 0] = this.#counts.slice(2 * at, 2 * at + 2);
      return { ...way, taken, refused: way.guard === null ? null : refused };
    });
    const run = new Set(transitions.filter(({ taken }) => taken > 0).map(({ chart }) => chart));
    const counted = transitions.filter(({ chart }) => run.has(chart));
    const counts = counted.flatMap(({ taken, refused }) => [taken, refused ?? []].flat());
    return {
      build: this.#code.build(),
      ways: counts.length,
      litWays: counts.filter((count) => count > 0).length,
      idleCharts: [...new Set(TRANSITIONS.map(({ chart }) => chart))].filter(
        (chart) => !run.has(chart),
      ),
      transitions,
      dark: counted.flatMap(({ taken, refused, ...way }): UncoveredTransition[] => {
        const side = darkSide(taken, refused);
        return side === undefined ? [] : [{ ...way, side, reason: reasonOfTransition(way, side) }];
      }),
      code: this.#code.pieces().map((it) => ({ ...it, reason: reasonOfCode(it) })),
      ranFiles: this.#code.ranFiles(),
      idleFiles: this.#code.idleFiles(),
    };
  }
}

function darkSide(taken: number, refused: number | null): Side | undefined {
  if (taken === 0) return refused === 0 ? 'reached' : 'taken';
  return refused === 0 ? 'refused' : undefined;
}
