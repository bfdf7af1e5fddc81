/**
 * Injected bugs aimed at the labs' thresholds, such as sending too many messages. Together with the
 * bugs of the `raft` scenario, they show that the lab tests can fail (`power.system.test.ts`). Some
 * of them violate no invariant.
 */
import { commitTo } from '../../../../machines/raft/append.js';
import { votersOf } from '../../../../machines/raft/configuration.js';
import { RAFT_REDUCERS, type RaftReducers } from '../../../../machines/raft/reducers.js';
import { configurationOf, type RaftOptions } from '../../../../machines/raft/state.js';

interface Sabotage {
  readonly what: string;
  readonly options?: Partial<RaftOptions>;
  readonly reducers?: Partial<RaftReducers>;
}

const right = RAFT_REDUCERS;

export const LAB_BUGS: Readonly<Record<string, Sabotage>> = {
  'time-outs-below-heartbeats': {
    what: 'election timeouts expire before a heartbeat arrives',
    options: { electionMinMicros: 60_000, electionMaxMicros: 90_000 },
  },
  'heartbeats-too-often': {
    what: 'a hundred heartbeats a second',
    options: { heartbeatMicros: 10_000 },
  },
  'log-never-shortened': {
    what: 'a snapshot lets go of nothing',
    options: { keepEntries: 1_000_000 },
  },
  'elected-by-itself': {
    what: 'a candidate needs no votes',
    options: { preVote: false, checkQuorum: false },
    reducers: {
      campaign: (c, e) => {
        const [next, effects] = right.campaign(c, e);
        return [{ ...next, votes: votersOf(configurationOf(next)) }, effects];
      },
    },
  },
  'votes-in-one-term-only': {
    what: 'no node votes after the first term',
    reducers: {
      answerVote: (c, e) => right.answerVote(c, e.term > 1 ? { ...e, lastTerm: -1 } : e),
    },
  },
  'old-votes-counted': {
    what: 'a candidate counts the votes of an older term',
    reducers: { countVote: (c, e) => right.countVote(c, { ...e, term: c.currentTerm }) },
  },
  'followers-do-not-commit': {
    what: "followers ignore the leader's commit index",
    reducers: { acceptAppend: (c, e) => right.acceptAppend(c, { ...e, commitIndex: 0 }) },
  },
  'everything-sent-twice': {
    what: 'each proposal goes to each peer twice',
    options: { reserveMicros: 0 },
    reducers: {
      propose: (c, e) => {
        const [next, effects] = right.propose(c, e);
        return [next, [...effects, ...effects.filter(({ type }) => type === 'replicate')]];
      },
    },
  },
  'own-disk-is-enough': {
    what: 'a leader commits what is on its own disk',
    reducers: { countOwnDisk: (c) => commitTo(c, c.durableIndex) },
  },
};
