/** The source text of the bundle's run-time module that selects the active mutants. */

/** Its name there. */
export const SWITCH = 'mutant-switch';

/** Far more than any event needs. */
const LOOPS_MAX = 2_000_000;
/** A change can keep XState's own loops going, which are not counted, and take that much longer. */
const LOOPS_PER_CHANGE = 20;
/** More than there are mutants. */
const NUMBERS = 1 << 16;

export const SWITCH_TEXT = `
import { workerData } from 'node:worker_threads';
export const $chosen = new Uint8Array(${NUMBERS});
$chosen[workerData?.chosen ?? 0] = 1;
let loops = 0;
export function $loop() {
  if (++loops > ${LOOPS_MAX}) throw new Error('a loop without an end');
  return false;
}
export function $changed() {
  loops += ${LOOPS_PER_CHANGE};
  return !$loop();
}
export function eventEnded() { loops = 0; }

/** By the number of a mutant that is watched. */
const seen = new Uint8Array(${NUMBERS});
const REACHED = 1;
const DIFFERED = 2;
export function $reach(mutant) { seen[mutant] = DIFFERED; }
/** Whether it would have come to another value; returns the right one. */
export function $watch(mutant, other, value) {
  if (seen[mutant] === DIFFERED) return value;
  try {
    seen[mutant] = Object.is(other(), value) ? seen[mutant] || REACHED : DIFFERED;
  } catch {
    seen[mutant] = DIFFERED;
  }
  return value;
}

export function choose(mutants) {
  $chosen.fill(0);
  for (const mutant of mutants) $chosen[mutant] = 1;
  loops = 0;
  seen.fill(0);
}
export function watched() {
  const [reached, differed] = [[], []];
  seen.forEach((it, mutant) => {
    if (it >= REACHED) reached.push(mutant);
    if (it === DIFFERED) differed.push(mutant);
  });
  return { reached, differed };
}
`;

/**
 * The same module for test processes. It appends a mutant's number to a file when a thread first
 * reaches that mutant. A time limit ends infinite loops here, so loops are not counted.
 */
export const TEST_SWITCH_TEXT = `
import { appendFileSync } from 'node:fs';
const { MUTANTS_ACTIVE = '', MUTANTS_REACHED } = process.env;
export const $chosen = new Uint8Array(${NUMBERS});
for (const mutant of MUTANTS_ACTIVE.split(',')) $chosen[Number(mutant)] = 1;
const seen = new Uint8Array(${NUMBERS});
export function $loop() { return false; }
export function $changed(mutant) {
  if (seen[mutant] === 1) return true;
  seen[mutant] = 1;
  // Some tests take away the permissions or the file descriptors of a process.
  try { appendFileSync(MUTANTS_REACHED, mutant + '\\n'); } catch {}
  return true;
}
`;
