/**
 * What the drill `node` looks at beside the judges of a step: the answers that its log gives to any
 * question, and that a step copies nothing that it leaves as it is.
 */
import {
  bytesOf,
  firstConflict,
  type LogMetadata,
  lastIndexOfTermUpTo,
  lastWithin,
  type TermCount,
  truncateFrom,
} from '../../../../machines/raft/log-metadata.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import { isSameData } from '../raft/shell/same-data.js';
import { lastAgreeable, termOf } from '../raft/steps/step.js';
import { Broken, type Ground } from './drill.js';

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

/** S54: a proposal is the way of every entry, and copies nothing that it leaves as it is. */
export function checkCopies(was: RaftContext, is: RaftContext): void {
  const check = (before: unknown, after: unknown, what: string): void => {
    if (before !== after && isSameData(before, after)) throw new Broken(`S54: it copies ${what}`);
  };
  check(was.log.runs, is.log.runs, 'the terms of its log');
  check(was.log.configurations, is.log.configurations, 'its members');
  check(was.placed, is.placed, 'the places of its entries');
  for (const [at, entry] of (was.leader?.progress ?? []).entries()) {
    check(entry, is.leader?.progress[at], 'what it knows of a follower');
  }
}
