/**
 * Extra checks for the `node` fuzzer: log lookups are correct, and a step does not copy state that
 * it leaves unchanged.
 */

import { advanceCommit, lacksQuorum } from '../../../../../../machines/raft/leadership.js';
import {
  bytesOf,
  firstConflict,
  type LogMetadata,
  lastIndexOfTermUpTo,
  lastWithin,
  type TermCount,
  truncateFrom,
} from '../../../../../../machines/raft/log-metadata.js';
import { confirmRounds, leaseEnd } from '../../../../../../machines/raft/reads.js';
import { replicateTo } from '../../../../../../machines/raft/replication.js';
import { joined, type RaftContext, type Result } from '../../../../../../machines/raft/state.js';
import { sendToDeferred } from '../../../../../../machines/raft/thrifty.js';
import { Broken, type Ground } from '../../fuzzer.js';
import { isSameData } from '../steps/same-data.js';
import { lastAgreeable, termOf } from '../steps/step.js';

/** Each answer is compared with one that looks at entry after entry. */
export function questionLog(ground: Ground, log: LogMetadata): void {
  const { firstIndex, lastIndex } = log;
  if (lastIndex < firstIndex) return;
  const first = ground.random.uniform(firstIndex, lastIndex);
  const term = termOf(log, first) as number;
  const asked = [ground.random.uniform(0, lastIndex + 1), ground.near(term)] as const;
  ground.same(lastIndexOfTermUpTo(log, ...asked), lastAgreeable(log, ...asked), 'where logs agree');
  const runs = [0, 1].map((more): TermCount => [term + more, ground.oneOf(1, 2, 5)]);
  const terms = runs.flatMap(([it, count]) => new Array<number>(count).fill(it));
  const at = terms.findIndex((it, at) => first + at <= lastIndex && termOf(log, first + at) !== it);
  ground.same(firstConflict(log, first, runs), at < 0 ? undefined : first + at, 'the conflict');
  const last = ground.random.uniform(first, lastIndex);
  const bytes = bytesOf(log, first, last);
  ground.same(lastWithin(log, first, lastIndex, bytes), last, `the last within ${bytes} bytes`);
  ground.same(bytesOf(log, last + 1, first - 1), 0, 'the size of no entries');
  const marks = truncateFrom(log, last + 1).sizes.filter(([index]) => index >= last);
  ground.same(marks.length, 1, 'the count of marks at the end of a log that is cut');
}

/** S54: these are tried after every answer. Where nothing comes of them, they copy nothing. */
export function checkIdle(node: RaftContext, now: number): void {
  const { leader } = node;
  if (leader === null) {
    if (leaseEnd(node) === null && !lacksQuorum(node, now)) return;
    throw new Broken('S35: it has a lease, or lacks a quorum, and holds no office');
  }
  const results = [
    confirmRounds(node),
    advanceCommit(node, now),
    ...(leader.deferred.length === 0 ? [sendToDeferred(node)] : []),
    ...leader.progress.map(([id]) => replicateTo(node, id)),
  ];
  for (const [after, effects] of results) {
    if (effects.length === 0) checkShared(node, after, 'its state');
  }
  const busy: Result = [node, [{ type: 'dropChunks' }]];
  checkShared(busy[1], joined(busy, [node, []])[1], 'the effects of a first step');
  checkShared(busy[1], joined([node, []], busy)[1], 'the effects of a second step');
}

function checkShared(before: unknown, after: unknown, what: string): void {
  if (before !== after && isSameData(before, after)) throw new Broken(`S54: it copies ${what}`);
}

/** S54: a proposal is the way of every entry, and copies nothing that it leaves as it is. */
export function checkCopies(was: RaftContext, is: RaftContext): void {
  checkShared(was.log.runs, is.log.runs, 'the terms of its log');
  checkShared(was.log.configurations, is.log.configurations, 'its members');
  checkShared(was.placed, is.placed, 'the places of its entries');
  for (const [at, entry] of (was.leader?.progress ?? []).entries()) {
    checkShared(entry, is.leader?.progress[at], 'what it knows of a follower');
  }
}
