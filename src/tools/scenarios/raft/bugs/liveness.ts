/** Injected bugs that lose no data. They show in a node's own state, or as a liveness failure. */
import { isJoint } from '../../../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../../../machines/raft/effects.js';
import { configurationOf, type RaftContext } from '../../../../../machines/raft/state.js';
import { changeLeader, everywhere, type RaftBugs, right } from './raft-bug.js';

/** Marks a vote request as part of a leadership transfer, which bypasses leader stickiness. */
function asTransferVote(effect: RaftEffect): RaftEffect {
  if (effect.type !== 'send' || effect.message.type !== 'requestVote') return effect;
  return { ...effect, message: { ...effect.message, isTransfer: true } };
}

function isTimeoutNow(effect: RaftEffect): boolean {
  return effect.type === 'send' && effect.message.type === 'timeoutNow';
}

/** Multiplies the delay of a timer. */
function slower(effect: RaftEffect, times: number): RaftEffect {
  if (effect.type !== 'setTimer') return effect;
  return { ...effect, delayMicros: Math.ceil(effect.delayMicros * times) };
}

/** Truncates the leader's log after the index `end`. */
function cutAfter(context: RaftContext, end: number): RaftContext {
  const { log, durableIndex } = context;
  const runs = log.runs.filter(([, from]) => from <= end);
  const configurations = log.configurations.filter(([index]) => index <= end);
  const cut = { ...context, log: { ...log, lastIndex: end, runs, configurations } };
  const known = { ...cut, durableIndex: Math.min(durableIndex, end) };
  return changeLeader(known, ({ progress }) => ({
    progress: progress.map(([id, it]) => {
      const matchIndex = Math.min(it.matchIndex, end);
      return [id, { ...it, matchIndex, nextIndex: Math.min(it.nextIndex, end + 1) }] as const;
    }),
  }));
}

export const LIVENESS_BUGS: RaftBugs = {
  'turn-hears-one-answer': {
    what: 'a leader handles only the first reply of each turn',
    caughtBy: ['L16'],
    definition: (node) => ({
      ...node,
      receive: (...turn) => {
        const events = node.receive(...turn);
        const first = events.find(({ type }) => type === 'appendResult');
        return events.filter((it) => it.type !== 'appendResult' || it === first);
      },
    }),
  },
  'disk-is-not-told': {
    what: 'a node releases old records but never deletes them from its disk',
    caughtBy: ['S26'],
    definition: (node) => ({
      ...node,
      perform: {
        ...node.perform,
        forgetRecords: ({ snapshotIndex }, { snapshots }) => snapshots.forgetOlder(snapshotIndex),
      },
    }),
  },
  'A10-office-half-taken': {
    what: 'a new leader still records another node as the leader',
    caughtBy: ['S28'],
    reducers: {
      becomeLeader: (c, e) => {
        const [next, effects] = right.becomeLeader(c, e);
        return [{ ...next, leaderId: c.leaderId }, effects];
      },
    },
  },
  'B21-writes-not-crossed-out': {
    what: 'a follower keeps waiting for a write that is already durable',
    caughtBy: ['L12'],
    reducers: {
      noteDurable: (c, e) => {
        const [next, effects] = right.noteDurable(c, e);
        const isLast = next.unsynced.length === 0 && c.leader === null;
        return [isLast ? { ...next, unsynced: c.unsynced.slice(-1) } : next, effects];
      },
    },
  },
  'B25-leader-cuts-its-log': {
    what: 'a leader truncates its own log where a follower reports a conflict',
    caughtBy: ['S2'],
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        const end = Math.max(next.commitIndex, next.leader?.startIndex ?? 0, e.conflictIndex);
        const isCut = !e.isSuccess && next.leader !== null && end < next.log.lastIndex;
        return [isCut ? cutAfter(next, end) : next, effects];
      },
    },
  },
  'C1-disruptive-server': {
    what: 'nodes treat every pre-vote as granted and bypass leader stickiness',
    caughtBy: ['L1', 'L2'],
    reducers: {
      countPreVote: (c, e) => {
        return right.countPreVote(c, { ...e, isGranted: true, term: c.currentTerm + 1 });
      },
      campaign: (c, e) => {
        const [next, effects] = right.campaign(c, e);
        return [next, effects.map(asTransferVote)];
      },
    },
  },
  'D8-joint-for-ever': {
    what: 'only the leader that entered a joint configuration can leave it',
    caughtBy: ['L6'],
    reducers: everywhere((reduce) => (c, e) => {
      const isForeign = c.leader?.change === null && isJoint(configurationOf(c));
      if (!isForeign || e.type === 'readsRequested') return reduce(c, e);
      // Pretend that no entry of this term is committed, which blocks membership changes.
      const startIndex = c.leader?.startIndex ?? 0;
      const blocked = changeLeader(c, () => ({ startIndex: Number.MAX_SAFE_INTEGER }));
      const [next, effects] = reduce(blocked, e);
      if (next === blocked) return [c, effects];
      return [changeLeader(next, () => ({ startIndex })), effects];
    }),
  },
  'E2-transfer-without-end': {
    what: 'a leadership transfer to an unreachable node never times out',
    caughtBy: ['L7', 'L3'],
    reducers: {
      ...everywhere((reduce) => (c, e) => {
        const [next, effects] = reduce(c, e);
        const isBegun = c.leader !== null && c.leader.transfer === null;
        const endless = changeLeader(next, ({ transfer }) => ({
          transfer: transfer && { ...transfer, deadline: Number.MAX_SAFE_INTEGER },
        }));
        const silent = effects.filter((it) => !isTimeoutNow(it));
        return [isBegun && next.leader?.transfer != null ? endless : next, silent];
      }),
    },
  },
  'F12-pieces-kept': {
    what: 'a follower still treats an installed snapshot as being received',
    caughtBy: ['S26'],
    reducers: {
      acceptSnapshot: (c, e) => {
        const [next, effects] = right.acceptSnapshot(c, e);
        const { from, term, lastIndex, offset } = e;
        if (next.log.snapshot === c.log.snapshot) return [next, effects];
        return [{ ...next, incoming: { from, term, lastIndex, nextOffset: offset } }, effects];
      },
    },
  },
  'L2-leader-nods-off': {
    what: 'a leader sometimes stops sending heartbeats',
    caughtBy: ['L2', 'L1', 'S39'],
    reducers: {
      sendHeartbeats: (c, e) => {
        const [next, effects] = right.sendHeartbeats(c, e);
        const isDue = (next.leader?.round ?? 0) % 50 !== 0;
        return [next, isDue ? effects : effects.map((it) => slower(it, 50))];
      },
    },
  },
  'S28-all-in-reserve': {
    what: 'a leader defers so many followers that the rest are not a quorum',
    caughtBy: ['S28'],
    under: { reserveMicros: 5000 },
    reducers: {
      sendHeartbeats: (c, e) => {
        const [next, effects] = right.sendHeartbeats(c, e);
        const all = changeLeader(next, ({ progress }) => ({
          deferred: progress.map(([id]) => id),
        }));
        return [all, effects];
      },
    },
  },
  'L11-restless-leader': {
    what: 'a leader sends fifty heartbeats instead of one',
    caughtBy: ['L11', 'S39'],
    reducers: {
      sendHeartbeats: (c, e) => {
        const [next, effects] = right.sendHeartbeats(c, e);
        return [next, effects.map((it) => slower(it, 1 / 50))];
      },
    },
  },
};
