/** Injected bugs in replication, commit and durability. */
import { commandOf } from '../../../../../actors/raft/entries.js';
import type { RaftPorts } from '../../../../../actors/raft/raft-actor.js';
import { commitTo } from '../../../../../machines/raft/append.js';
import type { RaftEffect } from '../../../../../machines/raft/effects.js';
import { quorumIndex } from '../../../../../machines/raft/leadership.js';
import { chain, type RaftContext } from '../../../../../machines/raft/state.js';
import { changeLeader, type RaftBugs, right, sendBeforeSync } from './raft-bug.js';

function withMatch(context: RaftContext, to: string, matchIndex: number): RaftContext {
  const reached = Math.min(matchIndex, context.log.lastIndex);
  return changeLeader(context, ({ progress }) => ({
    progress: progress.map(([id, it]) => {
      if (id !== to || it.matchIndex >= reached) return [id, it] as const;
      const nextIndex = Math.max(it.nextIndex, reached + 1);
      return [id, { ...it, matchIndex: reached, nextIndex }] as const;
    }),
  }));
}

export const REPLICATION_BUGS: RaftBugs = {
  'B1-old-terms-by-counting': {
    what: 'a leader commits entries of earlier terms by counting replicas (Figure 8)',
    caughtBy: ['S4', 'S5', 'S6b'],
    reducers: {
      countAppendResult: (c, e) =>
        chain(right.countAppendResult(c, e), (next) => commitTo(next, quorumIndex(next))),
    },
  },
  'B2-truncates-always': {
    what: 'a follower truncates its log after every append, even a stale one',
    caughtBy: ['S6b', 'S4', 'S6', 'S12', 'S27', 'S36'],
    reducers: {
      acceptAppend: (c, e) => {
        const end = e.prevIndex + e.count;
        const [next, effects] = right.acceptAppend(c, e);
        const isStored = effects.some((it) => it.type === 'persistEntries');
        const cut = end < next.log.lastIndex && end >= next.commitIndex && !isStored && e.count > 0;
        if (!cut) return [next, effects];
        const token = next.writtenToken + 1;
        const { entries, runs } = e;
        const kept = next.log.runs.filter(([, from]) => from <= end);
        const configurations = next.log.configurations.filter(([index]) => index <= end);
        const log = { ...next.log, lastIndex: end, runs: kept, configurations };
        const first = e.prevIndex + 1;
        const rewrite = { type: 'persistEntries', first, runs, skip: 0, entries, token } as const;
        const durableIndex = Math.min(next.durableIndex, end);
        return [{ ...next, log, durableIndex, writtenToken: token }, [rewrite, ...effects]];
      },
    },
  },
  'B3-commits-unverified': {
    what: 'a follower commits up to its last entry instead of the last matched one',
    caughtBy: ['S5', 'S6'],
    reducers: {
      acceptAppend: (c, e) =>
        chain(right.acceptAppend(c, e), (next) =>
          commitTo(next, Math.min(e.commitIndex, next.log.lastIndex)),
        ),
    },
  },
  'B5-match-from-last-index': {
    what: 'a follower acknowledges its last entry instead of the last matched one',
    caughtBy: ['S12', 'S27', 'S6'],
    reducers: {
      acceptAppend: (c, e) => {
        const [next, effects] = right.acceptAppend(c, e);
        const matchIndex = next.log.lastIndex;
        return [
          next,
          effects.map((it) =>
            it.type === 'send' && it.message.type === 'appendResult' && it.message.isSuccess
              ? { ...it, message: { ...it.message, matchIndex } }
              : it,
          ),
        ];
      },
      countAppendResult: (c, e) =>
        right.countAppendResult(c, { ...e, matchIndex: Math.min(e.matchIndex, c.log.lastIndex) }),
    },
  },
  'B12-own-disk-not-awaited': {
    what: 'a leader counts its own entries before they are durable',
    caughtBy: ['S6'],
    reducers: {
      countAppendResult: (c, e) =>
        right.countAppendResult({ ...c, durableIndex: c.log.lastIndex }, e),
    },
  },
  'B13-half-is-a-quorum': {
    what: "a leader counts one follower's acknowledgement for two followers",
    caughtBy: ['S27', 'S6'],
    reducers: {
      countAppendResult: (c, e) => {
        const other = c.leader?.progress.find(([id]) => id !== e.from)?.[0] ?? e.from;
        return right.countAppendResult(e.isSuccess ? withMatch(c, other, e.matchIndex) : c, e);
      },
    },
  },
  'B26-late-rejection-as-loss': {
    what: 'a delayed rejection is taken as proof that the follower has lost entries',
    caughtBy: ['S27'],
    reducers: {
      countAppendResult: (c, e) => {
        const altered = changeLeader(c, ({ progress }) => ({
          progress: progress.map(([id, it]) => [id, { ...it, matchRound: 0 }] as const),
        }));
        return right.countAppendResult(e.isSuccess ? c : altered, e);
      },
    },
  },
  'G1-acknowledges-before-disk': {
    what: 'a follower acknowledges entries before they are durable',
    caughtBy: ['S12'],
    reducers: { acceptAppend: (c, e) => sendBeforeSync(right.acceptAppend(c, e)) },
  },
  'G1-early-answer-says-all': {
    what: 'a reply that skips the disk wait acknowledges entries that are not durable',
    caughtBy: ['S12'],
    reducers: {
      acceptAppend: (c, e) => {
        const [next, effects] = right.acceptAppend(c, e);
        const matchIndex = e.prevIndex + e.count;
        return [
          next,
          effects.map((it) =>
            it.type === 'send' && it.after === 'now' && it.message.type === 'appendResult'
              ? { ...it, message: { ...it.message, matchIndex } }
              : it,
          ),
        ];
      },
    },
  },
  'S11-applies-twice': {
    what: 'the first entry of every batch is applied twice',
    caughtBy: ['S11'],
    definition: (it) => ({
      ...it,
      perform: {
        ...it.perform,
        apply: (effect: Extract<RaftEffect, { type: 'apply' }>, ports: RaftPorts) => {
          it.perform.apply(effect, ports);
          const term = (effect.runs[0] as readonly [number, number])[0];
          ports.log.forEach(effect.first, effect.first, (index, entry) => {
            if (effect.last > effect.first + 3) ports.service.apply(index, term, commandOf(entry));
          });
        },
      },
    }),
  },
};
