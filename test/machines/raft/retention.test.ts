import { test } from 'tap';
import { LogCache } from '../../../actors/log-cache.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import type { RaftEffect } from '../../../machines/raft/effects.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { DEFAULT_OPTIONS, type RaftContext } from '../../../machines/raft/state.js';
import { createStepper, type Stepped } from '../../../machines/step.js';
import { retentionLimiter } from '../../../src/services/raft/retention-limit.js';

const MB = 1024 * 1024;
const TIMEOUT = DEFAULT_OPTIONS.electionMinMicros;
const stepper = createStepper(raftMachine);
const ENTRY = new Uint8Array(MB);

/** The leader `a`. The voter `b` acknowledges everything, and the learner `c` lags. */
class Leader {
  now = TIMEOUT;
  readonly effects: RaftEffect[] = [];
  #state: Stepped<typeof raftMachine>[0];

  constructor() {
    const configuration = simpleConfiguration({ voters: ['a', 'b'], learners: ['c'] });
    const log = logAfter({ index: 0, term: 0, configuration });
    const options = { ...DEFAULT_OPTIONS, preVote: false, checkQuorum: false, reserveMicros: 0 };
    const input = { id: 'a', options, currentTerm: 0, votedFor: null, log, now: 0, draw: 0 };
    [this.#state] = stepper.initial(input);
    this.step({ type: 'electionTimer', draw: 0 });
    this.step({ type: 'voteResult', from: 'b', term: 1, isGranted: true });
  }

  get context(): RaftContext {
    return this.#state.context;
  }

  /** The number of entries in the log that the snapshot covers. Each has 1 MB. */
  get retained(): number {
    return this.context.log.snapshot.index + 1 - this.context.log.firstIndex;
  }

  get snapshotsSent(): number {
    return new Set(this.effects.flatMap((it) => (it.type === 'sendSnapshot' ? it.lastIndex : [])))
      .size;
  }

  step(event: object): void {
    const [state, effects] = stepper.step(this.#state, { ...event, now: this.now } as RaftEvent);
    this.#state = state;
    this.effects.push(...effects);
    const upTo = state.context.writtenToken;
    if (effects.some((it) => 'token' in it)) this.step({ type: 'persisted', upTo });
  }

  acknowledge(from: string, matchIndex: number): void {
    this.step({ type: 'appendResult', from, term: 1, round: 1, isSuccess: true, matchIndex });
  }

  /** Commits entries, and takes a snapshot of them. */
  write(entries: number, snapshotBytes = MB): void {
    for (let left = entries; left > 0; left--) {
      this.step({ type: 'propose', count: 1, entries: ENTRY, waiters: [0] });
      this.acknowledge('b', this.context.log.lastIndex);
    }
    const bytes = { file: 'snapshot', sizeBytes: snapshotBytes };
    this.step({ type: 'snapshotTaken', index: this.context.commitIndex, bytes });
  }

  replyToChunk(lastIndex: number, isDone: boolean): void {
    const reply = { type: 'snapshotResult', from: 'c', term: 1, round: 1, nextOffset: 1 };
    this.step({ ...reply, lastIndex, isDone });
  }

  heartbeat(retainedBytesMax?: number): void {
    this.step({ type: 'heartbeatTimer', retainedBytesMax });
  }
}

/** A leader whose learner has acknowledged the first chunk of the snapshot at index 3. */
function sendingSnapshot(): Leader {
  const leader = new Leader();
  leader.write(2);
  // The host has no space for the entries that the learner needs.
  leader.heartbeat(0);
  leader.heartbeat();
  leader.replyToChunk(3, false);
  return leader;
}

test('retention: one snapshot is enough, although the leader compacts all the time', async (t) => {
  const leader = sendingSnapshot();
  leader.write(10);
  leader.now += 100 * TIMEOUT;
  leader.heartbeat();
  t.equal(leader.retained, 10, 'during the transfer, and while the install blocks the follower');
  leader.replyToChunk(3, true);
  leader.acknowledge('c', 4);
  leader.write(10);
  t.equal(leader.retained, 19, 'during the catch-up');
  leader.acknowledge('c', 11);
  leader.heartbeat();
  t.equal(leader.retained, 12, 'acknowledged entries are dropped');
  for (const index of [18, 23]) leader.acknowledge('c', index);
  leader.heartbeat();
  t.equal(leader.retained, 0);
  t.equal(leader.snapshotsSent, 1);
  const forgotten = leader.effects.findLast((it) => it.type === 'forgetRecords');
  t.match(forgotten, { before: Number, snapshotIndex: 23 }, 'their records are deleted');
});

test('retention: a stalled follower costs at most 64 MiB, or four snapshots', async (t) => {
  for (const [snapshotMb, limit] of [
    [1, 64],
    [20, 80],
  ] as const) {
    const leader = sendingSnapshot();
    leader.write(limit, snapshotMb * MB);
    t.equal(leader.retained, limit);
    for (const entries of [1, 5]) {
      leader.replyToChunk(3, false);
      leader.write(entries, snapshotMb * MB);
      t.equal(leader.retained, 0);
    }
  }
});

test('retention: it ends for a dead follower, on a full disk, and with the leadership', async (t) => {
  const ends: Record<string, (leader: Leader) => void> = {
    dead: (leader) => {
      leader.now += 400 * TIMEOUT;
      leader.heartbeat();
    },
    full: (leader) => leader.heartbeat(9 * MB),
    deposed: (leader) => leader.step({ type: 'appendResult', from: 'b', term: 2 }),
  };
  for (const [name, end] of Object.entries(ends)) {
    const leader = sendingSnapshot();
    leader.write(10);
    leader.heartbeat(10 * MB);
    t.equal(leader.retained, 10);
    end(leader);
    t.equal(leader.retained, 0, name);
  }
});

test("retention: any lagging follower gets the log up to 64 MiB, or the snapshot's size", async (t) => {
  for (const [snapshotMb, limit] of [
    [1, 64],
    [80, 80],
  ] as const) {
    const leader = new Leader();
    leader.write(limit - 1, snapshotMb * MB);
    t.equal(leader.retained, limit);
    leader.write(2, snapshotMb * MB);
    t.equal(leader.retained, 0);
  }
});

test('retention: a RaftCluster leaves disk space for the next snapshot of each node', async (t) => {
  const leader = sendingSnapshot();
  leader.write(10, 5 * MB);
  const log = new LogCache();
  retentionLimiter(log, 'data', () => 20 * MB)(leader.context, 0);
  t.equal(log.retainedBytesMax, 5 * MB);
});
