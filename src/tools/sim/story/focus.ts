/** Decides which kinds of routine steps help to explain a violation. */
import { invariantName } from '../invariants.js';
import type { Violation } from '../kernel.js';

/** A story always shows a step with a larger consequence, such as a sync that elects a leader. */
export interface Focus {
  readonly syncs: boolean;
  readonly heartbeats: boolean;
  /** Votes, appends and commits. They only distract from a bug in a service on top of Raft. */
  readonly replication: boolean;
}

const DURABILITY = /\b(disk|(un)?sync|persist|durab|records)/i;
const TIMING = /\b(heartbeat|lease|time(r|out|d out)|a?sleep|contact|an election|[mµ]s\b)/i;
const CLIENT_READS = /\b(reads?\b(?! \d+ records)|lineariz)/i;
const LOG = /\b(entry|entries|index|term|log|snapshots?|leader)\b/i;

/** Uses the words of the violation, so that a new invariant needs no entry here. */
export function focusOf(scenario: string, { invariant, detail }: Violation): Focus {
  // These messages quote the user's data, whose words say nothing about Raft.
  const isUsers = invariant.startsWith('replicated.');
  const problem = detail.replace(/^\d+ \S+ after the faults stopped/, '');
  const text = isUsers ? '' : `${invariantName(invariant)} ${problem}`;
  return {
    syncs: DURABILITY.test(text),
    heartbeats: TIMING.test(text) || CLIENT_READS.test(text),
    replication: scenario.startsWith('raft') || LOG.test(text),
  };
}

/** Returns the names that end in a number, such as `k7`, `m3.1`, `order/8` and `shard 9`. */
export function subjectsOf(text: string): string[] {
  return text.match(/\b(shard |[a-z][\w-]*\/?)\d+(\.\d+)?/g) ?? [];
}
