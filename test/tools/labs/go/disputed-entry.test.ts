/** The steps that a story keeps for a disputed entry, if it knows only the saved logs. */
import { test } from 'tap';
import type { Observation } from '../../../../actors/actor.js';
import { withLog } from '../../../../src/tools/labs/go-raft/go-story.js';
import {
  EMPTY_LOG,
  INITIAL_STATE,
  type OwnSnapshot,
} from '../../../../src/tools/labs/own/own-state.js';
import { followingEntry, OWN_DESCRIBER } from '../../../../src/tools/labs/own/own-story.js';
import { WEIGHT } from '../../../../src/tools/sim/story/diagram.js';

/** s0 leads term 3. `terms` has the term of each entry. */
function state(name: string, terms: number[], applied = 0, snapshotIndex = 0): OwnSnapshot {
  const ownRaft = { ...INITIAL_STATE, term: 3, isLeader: name === 's0' };
  const log = { ...EMPTY_LOG, snapshotIndex, entries: terms.map((term) => ({ term, command: 1 })) };
  return withLog({ ownRaft, name, servers: ['s0', 's1', 's2'], value: '' }, log, applied);
}

/** Describes a step of a story about entry 1, after a server has started in the state `earlier`. */
function rowOf(earlier: OwnSnapshot, before: OwnSnapshot | undefined, after: OwnSnapshot) {
  const plain = { text: '', weight: WEIGHT.routine };
  const { describe } = followingEntry(1, { ...OWN_DESCRIBER, describe: () => plain });
  describe({ after: earlier } as unknown as Observation, '');
  return describe({ before, after } as unknown as Observation, '');
}

test('a story does not blame a leader whose service lags behind a correct commit', async (t) => {
  const noteWith = (peer: OwnSnapshot) =>
    rowOf(peer, state('s0', [1, 3]), state('s0', [1, 3], 1)).text;
  t.equal(noteWith(state('s1', [1])), '; 1@1 is of an older term');
  t.equal(noteWith(state('s1', [1, 3])), '');
  t.equal(noteWith(state('s1', [1], 1)), '');
});

test("a story keeps a restart or a leader's snapshot that removes the entry", async (t) => {
  const [stored, applied] = [state('s1', [1]), state('s1', [1], 1)];
  t.equal(rowOf(stored, undefined, state('s1', [])).weight, WEIGHT.essential);
  t.equal(rowOf(stored, undefined, state('s1', [1])).weight, WEIGHT.routine);
  t.equal(rowOf(stored, stored, state('s1', [], 2, 2)).weight, WEIGHT.essential);
  t.equal(rowOf(applied, applied, state('s1', [], 1, 1)).weight, WEIGHT.routine);
});
