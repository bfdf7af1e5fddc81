import { test } from 'tap';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { logAfter } from '../../../machines/raft/log-metadata.js';
import { raftMachine } from '../../../machines/raft/machine.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { createStepper } from '../../../machines/step.js';

type Timeless<E> = E extends RaftEvent ? Omit<E, 'now'> : never;

/** A node that has become the leader of term 1, with its first entry committed. */
function leader() {
  const stepper = createStepper(raftMachine);
  let now = 0;
  let [state] = stepper.initial({
    id: 'a',
    options: DEFAULT_OPTIONS,
    currentTerm: 0,
    votedFor: null,
    log: logAfter({
      index: 0,
      term: 0,
      configuration: simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] }),
    }),
    now,
    draw: 0,
  });
  /** The effects of an event: rounds that were sent to b, and reads that were answered. */
  const step = (event: Timeless<RaftEvent>) => {
    now += 1000;
    const [next, effects] = stepper.step(state, { ...event, now } as RaftEvent);
    state = next;
    const rounds = effects.flatMap((it) => {
      return it.type === 'replicate' && it.to === 'b' ? [it.round] : [];
    });
    const answered = effects.flatMap((it) => (it.type === 'answerReads' ? it.waiters : []));
    return { rounds, answered };
  };
  const answer = (round: number) => {
    const found = { isSuccess: true, matchIndex: 1, rejectedIndex: 0, conflictIndex: 0 };
    return step({ type: 'appendResult', from: 'b', term: 1, round, ...found, conflictTerm: 0 });
  };
  now = 10 * DEFAULT_OPTIONS.electionMaxMicros;
  step({ type: 'electionTimer', draw: 0 });
  step({ type: 'preVoteResult', from: 'b', term: 1, isGranted: true });
  step({ type: 'persisted', upTo: 1 });
  step({ type: 'voteResult', from: 'b', term: 1, isGranted: true });
  step({ type: 'persisted', upTo: 2 });
  answer(1);
  const ask = (waiter: string) => step({ type: 'readsRequested', waiters: [waiter] });
  return { ask, answer, step };
}

test('raft: reads that arrive during a round share the next one (thesis §6.4)', (t) => {
  const { ask, answer, step } = leader();
  t.same(ask('one'), { rounds: [2], answered: [] });
  t.same(ask('two'), { rounds: [], answered: [] });
  t.same(ask('three'), { rounds: [], answered: [] });
  t.same(answer(2), { rounds: [3], answered: ['one'] }, 'the next begins with the answer');
  t.same(answer(3), { rounds: [], answered: ['two', 'three'] });

  t.same(ask('four').rounds, [4]);
  ask('five');
  t.same(step({ type: 'heartbeatTimer' }).rounds, [5], 'the fourth was lost');
  t.same(answer(5).answered, ['four', 'five']);
  t.end();
});
