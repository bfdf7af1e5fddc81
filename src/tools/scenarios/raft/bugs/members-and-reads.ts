/** Injected bugs in membership changes, snapshots and reads. */
import { splitHeader } from '../../../../../actors/raft/framing.js';
import {
  effectiveConfiguration,
  logAfter,
  type PlacedConfiguration,
  termAt,
} from '../../../../../machines/raft/log-metadata.js';
import { isSettled } from '../../../../../machines/raft/reads.js';
import { releaseRetained } from '../../../../../machines/raft/retention.js';
import { chain, type RaftContext } from '../../../../../machines/raft/state.js';
import { shortestTimeout } from '../../../../../machines/raft/timing.js';
import { changeLeader, everywhere, type RaftBugs, right } from './raft-bug.js';

/** A context that hides its uncommitted configurations from the reducers. */
interface WithHiddenConfigurations extends RaftContext {
  readonly hidden?: readonly PlacedConfiguration[];
}

export const MEMBERSHIP_BUGS: RaftBugs = {
  'D1-change-without-commit': {
    what: 'a leader changes the membership before it commits an entry of its term',
    caughtBy: ['S17'],
    reducers: {
      requestChange: (c, e) => {
        const startIndex = c.leader?.startIndex ?? 0;
        const [next, effects] = right.requestChange(
          changeLeader(c, () => ({ startIndex: 0 })),
          e,
        );
        return [changeLeader(next, () => ({ startIndex })), effects];
      },
    },
  },
  'D2-in-force-when-committed': {
    what: 'a configuration takes effect when committed instead of when appended',
    caughtBy: ['S17'],
    reducers: everywhere((reduce) => (c: WithHiddenConfigurations, e) => {
      const { hidden = [], ...context } = c;
      const last = hidden.at(-1)?.[0] ?? 0;
      // Like a correct leader, allow only one uncommitted configuration.
      const startIndex = context.leader?.startIndex ?? 0;
      const blocked = changeLeader(context, () => ({ startIndex: Math.max(startIndex, last) }));
      const [raw, effects] = reduce(blocked, e);
      if (raw === blocked) return [c, effects];
      const isSameLeader = context.leader !== null && last > startIndex;
      const next = isSameLeader ? changeLeader(raw, () => ({ startIndex })) : raw;
      const all = [...next.log.configurations, ...hidden].sort(([a], [b]) => a - b);
      const isIn = ([index]: PlacedConfiguration) => index <= next.commitIndex;
      const configurations = all.filter((it, at) => at === 0 || isIn(it));
      const late = all.filter((it, at) => {
        return at > 0 && !isIn(it) && it[0] <= next.log.lastIndex;
      });
      const isSame = configurations.length === next.log.configurations.length;
      const log = isSame ? next.log : { ...next.log, configurations };
      return [{ ...next, log, hidden: late } as RaftContext, effects];
    }),
  },
  'D4-stale-membership': {
    what: 'a node keeps its old configuration after installing a snapshot',
    caughtBy: ['S17'],
    reducers: {
      acceptSnapshot: (c, e) => {
        return right.acceptSnapshot(c, { ...e, configuration: effectiveConfiguration(c.log) });
      },
    },
  },
  'D5-no-rollback': {
    what: 'a node keeps a configuration whose log entry was truncated',
    caughtBy: ['S17'],
    reducers: {
      acceptAppend: (c, e) => {
        const [next, effects] = right.acceptAppend(c, e);
        if (next.log.configurations.length >= c.log.configurations.length) return [next, effects];
        if (next.log.snapshot !== c.log.snapshot) return [next, effects];
        const log = { ...next.log, configurations: c.log.configurations };
        return [{ ...next, log }, effects];
      },
    },
  },
  'D13-wiped-node-returns': {
    what: 'a node rejoins under its old name without its log',
    caughtBy: ['S13'],
    definition: (it) => ({
      ...it,
      boot: (boot, ports) => {
        const kept = [...boot.records].filter((record) => isHardState(record));
        return it.boot({ ...boot, records: kept }, ports);
      },
    }),
  },
};

export const SNAPSHOT_BUGS: RaftBugs = {
  'F1-snapshot-drops-suffix': {
    what: 'installing a snapshot drops the valid entries after it',
    caughtBy: ['S6b', 'S4', 'S6', 'S27', 'S12', 'S36'],
    reducers: {
      acceptSnapshot: (c, e) => {
        // As if the log did not have the snapshot's last entry.
        if (e.lastIndex <= c.commitIndex || !e.isLast) return right.acceptSnapshot(c, e);
        const base = { ...c.log.snapshot };
        const log = { ...logAfter(base), lastIndex: base.index };
        return right.acceptSnapshot({ ...c, log, durableIndex: base.index }, e);
      },
    },
  },
  'F2-snapshot-keeps-conflict': {
    what: 'installing a snapshot keeps entries that conflict with it',
    caughtBy: ['S3', 'S6b', 'S5'],
    reducers: {
      acceptSnapshot: (c, e) => {
        const { lastIndex, lastTerm } = e;
        const own = termAt(c.log, lastIndex);
        if (own === undefined || own === lastTerm || !e.isLast) return right.acceptSnapshot(c, e);
        // As if the logs agreed there.
        const runs = [
          ...c.log.runs.filter(([, from]) => from < lastIndex),
          [lastTerm, lastIndex] as const,
          ...(lastIndex < c.log.lastIndex ? [[own, lastIndex + 1] as const] : []),
          ...c.log.runs.filter(([, from]) => from > lastIndex + 1),
        ];
        return right.acceptSnapshot({ ...c, log: { ...c.log, runs } }, e);
      },
    },
  },
  'F4-applied-goes-back': {
    what: 'an old snapshot is installed over a newer state',
    caughtBy: ['S9', 'S11', 'S10'],
    reducers: {
      acceptSnapshot: (c, e) => {
        const commitIndex = Math.min(c.commitIndex, Math.max(e.lastIndex - 1, 0));
        return right.acceptSnapshot({ ...c, commitIndex }, e);
      },
    },
  },
  'F5-snapshot-off-by-one': {
    what: 'a snapshot is saved with an index that is one too low',
    caughtBy: ['S18'],
    reducers: { takeSnapshot: (c, e) => right.takeSnapshot(c, { ...e, index: e.index - 1 }) },
  },
  'F10-forgets-what-is-needed': {
    what: 'compaction deletes records that hold entries newer than the snapshot',
    caughtBy: ['S28', 'S12', 'S13'],
    reducers: {
      takeSnapshot: (c, e) => {
        const [next, effects] = right.takeSnapshot(c, e);
        if (next.unsyncedSnapshots === c.unsyncedSnapshots) return [next, effects];
        const before = c.writtenToken + 1;
        const unsyncedSnapshots = next.unsyncedSnapshots.map((it) => {
          return c.unsyncedSnapshots.includes(it) ? it : { ...it, before };
        });
        return [{ ...next, unsyncedSnapshots }, effects];
      },
    },
  },
  'F17-old-records-stay': {
    what: 'old records are not deleted while another snapshot is being written',
    caughtBy: ['S26'],
    reducers: {
      takeSnapshot: (c, e) => {
        const [next, effects] = right.takeSnapshot(c, e);
        return [{ ...next, unsyncedSnapshots: next.unsyncedSnapshots.slice(-1) }, effects];
      },
    },
  },
  'F19-log-dropped-during-transfer': {
    what: 'a leader compacts the entries that a follower needs after its snapshot',
    caughtBy: ['L5'],
    reducers: {
      takeSnapshot: (c, e) => chain(right.takeSnapshot(c, e), releaseRetained),
    },
  },
  'F20-log-retained-without-limit': {
    what: 'a leader retains its log for a lagging follower although its disk is nearly full',
    caughtBy: ['S26'],
    reducers: { sendHeartbeats: (c, { type, now }) => right.sendHeartbeats(c, { type, now }) },
  },
  'F11-transfer-starts-over': {
    what: 'a snapshot transfer restarts whenever there is a newer snapshot',
    caughtBy: ['L5'],
    reducers: {
      takeSnapshot: (c, e) => {
        const [next, effects] = right.takeSnapshot(c, e);
        const transfer = { lastIndex: next.log.snapshot.index, offset: 0 };
        const anew = changeLeader(next, ({ progress }) => ({
          progress: progress.map(([id, it]) => {
            return [id, it.transfer === null ? it : { ...it, transfer }] as const;
          }),
        }));
        const released = (next.leader?.progress ?? [])
          .filter(([, it]) => it.transfer !== null && it.transfer.lastIndex < transfer.lastIndex)
          .map(([to]) => ({ type: 'releaseSnapshot', to }) as const);
        return released.length === 0 ? [next, effects] : [anew, [...effects, ...released]];
      },
    },
  },
};

export const READ_BUGS: RaftBugs = {
  'H1-read-without-round': {
    what: 'a leader serves reads without confirming its leadership',
    caughtBy: ['S16', 'S35'],
    reducers: {
      askReads: (c, { waiters }) => [
        c,
        [{ type: 'answerReads', index: c.commitIndex, waiters, by: 'lease' }],
      ],
    },
  },
  'H2-read-before-first-commit': {
    what: 'a new leader serves reads before it commits an entry of its term',
    caughtBy: ['S16', 'S35'],
    reducers: {
      askReads: (c, e) => {
        const startIndex = c.leader?.startIndex ?? 0;
        const [next, effects] = right.askReads(
          changeLeader(c, () => ({ startIndex: 0 })),
          e,
        );
        return [changeLeader(next, () => ({ startIndex })), effects];
      },
    },
  },
  'H3-any-answer-confirms': {
    what: 'a reply to an earlier heartbeat round confirms a read',
    caughtBy: ['S16', 'S29', 'S35'],
    reducers: {
      countAppendResult: (c, e) =>
        right.countAppendResult(c, { ...e, round: c.leader?.round ?? 0 }),
    },
  },
  'H4-lease-from-the-answer': {
    what: 'a lease starts when the replies arrive instead of at the heartbeat',
    caughtBy: ['S29', 'S16', 'S35'],
    under: { leaseReads: true, preVote: true, checkQuorum: true },
    reducers: {
      countAppendResult: (c, e) => {
        const [next, effects] = right.countAppendResult(c, e);
        if (next.leader?.leaseFrom === c.leader?.leaseFrom) return [next, effects];
        return [changeLeader(next, () => ({ leaseFrom: e.now })), effects];
      },
    },
  },
  'H4-lease-grows-with-the-disk': {
    what: "a leader's lease grows when a slow disk raises its own timeouts",
    caughtBy: ['S29', 'S16', 'S35'],
    under: { leaseReads: true, preVote: true, checkQuorum: true },
    reducers: {
      askReads: (c, e) => {
        const { leaseFrom = null } = c.leader ?? {};
        const isHeld = leaseFrom !== null && e.now < leaseFrom + shortestTimeout(c, e.now);
        if (!isHeld || !isSettled(c)) return right.askReads(c, e);
        const { waiters } = e;
        return [c, [{ type: 'answerReads', index: c.commitIndex, waiters, by: 'lease' }]];
      },
    },
  },
  'H4-lease-without-drift': {
    what: 'a lease lasts a whole election timeout, with no margin for clock drift',
    caughtBy: ['S29', 'S16', 'S35'],
    under: { clockDriftPpm: 300_000, leaseReads: true, preVote: true, checkQuorum: true },
    reducers: {
      askReads: (c, e) => {
        const { options } = c;
        const [next, effects] = right.askReads(
          { ...c, options: { ...options, clockDriftPpm: 0 } },
          e,
        );
        return [{ ...next, options }, effects];
      },
    },
  },
  'H4-lease-without-answers': {
    what: 'a leader extends its lease without replies from a quorum',
    caughtBy: ['S29', 'S16', 'S35'],
    reducers: {
      sendHeartbeats: (c, e) => {
        const [next, effects] = right.sendHeartbeats(c, e);
        const has = next.leader?.leaseFrom != null;
        return [has ? changeLeader(next, () => ({ leaseFrom: e.now })) : next, effects];
      },
    },
  },
};

/** Whether the record holds the term and the vote. */
function isHardState(record: Uint8Array): boolean {
  return (splitHeader(record).fields as readonly unknown[])[0] === 0;
}
