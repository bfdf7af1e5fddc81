import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';

/** From 150 to 300 ms, whose first draw is the shortest. */
const SHORTEST = 150_000;

function follower({ draw = 0, electionMaxMicros = 300_000 } = {}) {
  const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
  const stepper = createStepper(raftMachine);
  let [state] = stepper.initial({
    id: 'a',
    options: { ...DEFAULT_OPTIONS, electionMaxMicros, staggeredElections: false },
    currentTerm: 1,
    votedFor: null,
    log: logAfter({ index: 0, term: 0, configuration }),
    now: 0,
    draw,
  });
  return (event: RaftEvent) => {
    const stepped = stepper.step(state, event);
    state = stepped[0];
    return { context: state.context, effects: stepped[1] };
  };
}

function heartbeat(now: number): RaftEvent {
  const fields = { prevIndex: 0, prevTerm: 0, commitIndex: 0, round: 1, runs: [], count: 0 };
  const entries = new Uint8Array();
  return { type: 'appendEntries', from: 'b', now, term: 1, ...fields, entries, configurations: [] };
}

test('raft: each long enough silence gets a new random timeout (Raft §5.2)', async (t) => {
  const deliver = follower();
  t.equal(deliver(heartbeat(100_000)).context.electionDeadline, 100_000 + SHORTEST);
  const early = deliver({ type: 'electionTimer', now: SHORTEST, draw: 1 });
  t.same(early.effects, [{ type: 'setTimer', timer: 'election', delayMicros: 100_000 }]);
  const drawn = deliver({ type: 'electionTimer', now: 100_000 + SHORTEST, draw: 40_000 });
  t.same(drawn.effects, [{ type: 'setTimer', timer: 'election', delayMicros: 40_000 }]);
  t.equal(drawn.context.electionDeadline, 100_000 + SHORTEST + 40_000);
  const moved = deliver(heartbeat(280_000));
  t.equal(moved.context.electionDeadline, 280_000 + SHORTEST);
  t.notOk(
    moved.effects.some(({ type }) => type === 'setTimer'),
    'a heartbeat costs no timer',
  );
});

test('raft: a node that detects silence late campaigns as soon as it has picked its timeout', async (t) => {
  const deliver = follower();
  deliver(heartbeat(10_000));
  const late = deliver({ type: 'electionTimer', now: 400_000, draw: 100_000 });
  t.same(late.effects, [{ type: 'setTimer', timer: 'election', delayMicros: 1 }]);
  const over = deliver({ type: 'electionTimer', now: 400_001, draw: 7 });
  t.match(over.effects[0], { type: 'send', message: { type: 'preVote' } });
});

test('raft: the timer is reset when the deadline moves earlier, at boot and later', async (t) => {
  // The node picks the longest timeout. Then a leader contacts it and soon goes silent.
  const booted = follower({ draw: 150_000 });
  const timer = { type: 'setTimer', timer: 'election', delayMicros: SHORTEST };
  t.match(booted(heartbeat(10_000)).effects.slice(0, 1), [timer]);
  t.match(booted(heartbeat(20_000)).effects, [{ type: 'send' }], 'and costs no more timers');

  const voter = follower({ draw: 150_000 });
  const fields = { from: 'b', now: 10_000, term: 1, lastIndex: 0, lastTerm: 0, isTransfer: false };
  const voted = voter({ type: 'requestVote', ...fields });
  t.match(
    voted.effects.filter((it) => it.type === 'setTimer'),
    [timer],
    'granting a vote also resets the timeout',
  );

  const wide = follower({ draw: 0, electionMaxMicros: 1_000_000 });
  wide({ type: 'electionTimer', now: SHORTEST, draw: 0 });
  wide(heartbeat(200_000));
  wide({ type: 'electionTimer', now: 350_000, draw: 800_000 });
  t.match(wide(heartbeat(400_000)).effects.slice(0, 1), [timer]);
});
