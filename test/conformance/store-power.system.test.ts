import { test } from 'tap';
import { LAB_TESTS } from './labs.js';

/**
 * A test of the store's labs, a bug that it catches by its own checks, and what it says then. An
 * append that was executed twice, or not at all, is seen by whichever client looks first.
 */
const CATCHES = [
  ['kvraft/2024-A/Unreliable', 'I4-copies-executed', /the value before an append/],
  ['kvraft/2024-A/UnreliableOneKey', 'I3-new-number-each-time', /an append saw itself/],
  [
    'kvraft/2024-B/SnapshotUnreliableRecover',
    'F7-sessions-not-saved',
    // Alternatively, a client's session is lost and the outcome of its append is unknown.
    /what client \d reads|'x \d+ \d+ y' is missing|was told nothing definite/,
  ],
  ['kvraft/2025-B/Concurrent', 'I15-version-not-judged', /S14: the versioned-kv history/],
] as const;

/** Runs a lab test with an injected bug, and returns its failure. */
function failureOf(path: string, bug: string): string | undefined {
  const run = LAB_TESTS.find((it) => `${it.lab}/${it.part}/${it.name}` === path)?.run;
  return run?.({ seed: 1, bug, checksInvariants: false }).failure;
}

test("labs: the store's own checks catch injected bugs without the invariants", (t) => {
  for (const [path, bug, message] of CATCHES) {
    t.match(failureOf(path, bug), message, `${path} catches ${bug}`);
  }
  t.end();
});
