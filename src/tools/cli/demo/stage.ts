/**
 * Types shared by the demo's stages. Each stage exercises one part of the system and checks the
 * result. `run-demo.ts` runs the stages in order.
 */
import { ConclaveError } from '../../../runtime/support/errors.js';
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

export interface Check {
  readonly claim: string;
  /** Undefined if the check reached its time limit, which shows nothing about the claim. */
  readonly holds: boolean | undefined;
}

/** Throws `INVARIANT` if a check failed, and otherwise `TIMEOUT` if one did not finish. */
export function assertChecks(checks: readonly Check[]): void {
  const claims = (outcome: Check['holds']) =>
    checks.flatMap(({ claim, holds }) => (holds === outcome ? claim : [])).join('; ');
  if (claims(false) !== '') throw new ConclaveError('INVARIANT', `failed checks: ${claims(false)}`);
  if (claims(undefined) === '') return;
  throw new ConclaveError(
    'TIMEOUT',
    `no check failed, but the check that ${claims(undefined)} did not finish in time; ` +
      'run the demo again when the machine is less busy',
  );
}

export interface StageReport {
  readonly rows: readonly StageRow[];
  /** The stage's checks. The demo fails if any of them does not hold. */
  readonly checks: readonly Check[];
  /** Measurements for the `--json` output. */
  readonly facts: Readonly<Record<string, unknown>>;
}
