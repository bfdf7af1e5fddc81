/** Assertions for the preconditions of protocol code, which may not import `node:assert`. */

/** A false condition is a bug in Conclave. `expected` states the condition as a sentence. */
export function assert(condition: boolean, expected: string): asserts condition {
  if (!condition) throw new Error(`assertion failed: ${expected}`);
}
