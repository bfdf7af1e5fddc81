/**
 * The known mistakes in distributed systems that comments and statecharts cite by a code, such as
 * `J6`. Most are defined by an injected bug whose name starts with the code.
 */
import { SCENARIOS } from './index.js';

export interface KnownFault {
  readonly code: string;
  readonly area: string;
  readonly mistake: string;
  /** The injected bug that makes this mistake. */
  readonly bug?: string;
  /** For a fault without an injected bug: why it cannot happen. */
  readonly prevention?: string;
}

/** By the letter of the code. */
const AREAS: Readonly<Record<string, string>> = {
  A: 'Terms, votes and elections',
  B: 'Replication and commit',
  C: 'Liveness',
  D: 'Membership changes',
  E: 'Leadership transfers',
  F: 'Snapshots',
  G: 'Disks',
  H: 'Reads',
  I: 'Replicated state machines and clients',
  J: 'Shards',
  K: 'MapReduce',
};

const WITHOUT_BUG: Readonly<Record<string, readonly [mistake: string, prevention: string]>> = {
  A5: [
    'a candidate counts its own vote before it is durable',
    'the vote counts when its write completes',
  ],
  A13: ['a leader with a hung disk stays leader', 'it steps down after an election timeout'],
  B8: [
    'a follower keeps rejecting entries that its snapshot covers',
    "committed entries always match the leader's",
  ],
  D6: [
    'a snapshot has the current members instead of those at its index',
    'the log records the members from its first entry',
  ],
  D11: ['a leader that was removed stays leader', 'it steps down when the removal commits'],
  D16: [
    'a node is both voter and learner, or is listed twice',
    'member lists are sorted and deduplicated',
  ],
  E5: ['leadership is transferred to a learner, which cannot win', 'the target must be a voter'],
  E6: [
    'the message that tells a transfer target to campaign is lost',
    'every heartbeat repeats it',
  ],
  F3: ['an older snapshot replaces a newer one', 'the older one is discarded'],
  F14: [
    'compaction deletes a snapshot that is being sent',
    'it is kept while its follower replies',
  ],
  I5: [
    "a server retries a client's command with a new sequence number",
    'only the client retries, and the number is part of the command',
  ],
  I8: [
    'operations execute out of order',
    'apply must be synchronous; returning a promise is an error',
  ],
  I12: ['a committed command is proposed again', 'code that applies entries cannot propose'],
  J8: [
    "a shard's previous owner keeps serving it",
    "ownership is in the group's log, and reads confirm leadership first",
  ],
  J9: ['moving a shard to its current owner deletes it', 'such a move creates no configuration'],
  J17: ['a retried configuration change is applied twice', 'the controller also uses sessions'],
  J18: [
    'the last group leaves, so the shards have no owner',
    'this is rejected, unless the operator asks to discard the shards',
  ],
  K1: ['a task is completed twice', 'the result of a stale attempt is ignored'],
  K5: ['the output mixes two runs of one map', "reduces restart if a map's output changes"],
  K6: [
    'lost map output needlessly reruns finished reduces',
    'they rerun only if the new output differs',
  ],
  K7: [
    'a duplicate report counts a task twice',
    "totals include only each task's successful attempt",
  ],
  K10: [
    'a slow task gets unlimited attempts',
    'it gets one backup attempt, near the end of the phase',
  ],
  K11: ['reduces start before all maps are done', 'the phase is derived from the task states'],
};

/** All faults in the order of their codes. A code has one entry for each of its injected bugs. */
export function knownFaults(): KnownFault[] {
  const bugs = SCENARIOS.flatMap((scenario) => Object.entries(scenario.bugs));
  const injected = bugs.flatMap(([bug, mistake]) => {
    const code = /^([A-K]\d+)-/.exec(bug)?.[1];
    return code === undefined ? [] : [{ code, mistake, bug }];
  });
  const others = Object.entries(WITHOUT_BUG).map(([code, [mistake, prevention]]) => {
    return { code, mistake, prevention };
  });
  return [...injected, ...others]
    .map((fault) => ({ ...fault, area: AREAS[fault.code.charAt(0)] as string }))
    .sort((a, b) => rankOf(a.code) - rankOf(b.code));
}

function rankOf(code: string): number {
  return code.charCodeAt(0) * 100 + Number(code.slice(1));
}
