/**
 * Types shared by the demo's stages. Each stage exercises one part of the system and checks the
 * result. `run-demo.ts` runs the stages in order.
 */
import type { Output } from '../output.js';

export interface StageContext {
  /** An empty folder, removed after the demo. */
  readonly scratch: string;
  readonly output: Output;
  readonly signal: AbortSignal;
  /** Prints one line of commentary. */
  narrate(text: string): void;
  /** Returns the milliseconds since the demo started. */
  nowMs(): number;
}

/** One row of the final table. */
export interface StageRow {
  /** The start time, in milliseconds since the demo started. */
  readonly atMs: number;
  readonly what: string;
  readonly outcome: string;
  /** Undefined for events that have no meaningful duration. */
  readonly durationMs: number | undefined;
}

export interface StageReport {
  readonly rows: readonly StageRow[];
  /** The stage's checks. The demo fails if any of them does not hold. */
  readonly checks: readonly { readonly claim: string; readonly holds: boolean }[];
  /** Measurements for the `--json` output. */
  readonly facts: Readonly<Record<string, unknown>>;
}
