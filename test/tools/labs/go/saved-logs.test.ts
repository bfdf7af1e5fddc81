import { test } from 'tap';
import { SavedLogs } from '../../../../src/tools/labs/go-raft/saved-logs.js';

const entry = (index: number) => ({ Term: 2, Index: index, Data: index });
const PLACEHOLDER = { Term: 2, Index: 0, Data: null };

/** `Start` has returned the indexes 1 to 4, each for the command with the same number. */
function afterFourCommands(): SavedLogs {
  const logs = new SavedLogs();
  for (const index of [1, 2, 3, 4]) logs.started(index, { index, term: 2, isLeader: true });
  return logs;
}

function commandsIn(state: unknown, snapshotIndex: number, logs = afterFourCommands()) {
  return logs.logIn([2, [0, 1], state], snapshotIndex)?.entries.map(({ command }) => command);
}

test('a log is found with a placeholder, with compacted entries, and in a struct', async (t) => {
  for (const head of [[], [PLACEHOLDER], [entry(2)], [PLACEHOLDER, entry(1), entry(2)]]) {
    const log = [...head, entry(3), entry(4)];
    t.same(commandsIn(log, 2), [3, 4]);
    t.same(commandsIn({ Log: { Entries: log } }, 2), [3, 4]);
  }
});

test('an entry is shown while its Start has not returned', async (t) => {
  const logs = afterFourCommands();
  t.same(commandsIn([entry(4)], 4, logs), []);
  logs.starting(5);
  t.same(commandsIn([entry(4), entry(5)], 4, logs), [5]);
});

test('a log that is uncertain is not shown', async (t) => {
  t.equal(commandsIn([entry(4)], 2), undefined, 'a gap after the snapshot');
  t.equal(commandsIn([entry(1), entry(3)], 0), undefined, 'an entry at another index');
  t.equal(commandsIn([entry(1), PLACEHOLDER, entry(2)], 0), undefined, 'a hidden no-op');
  t.equal(commandsIn({ A: [entry(1)], B: [entry(1)] }, 0), undefined, 'two lists');
  t.equal(commandsIn([{ Epoch: 2, Data: 1 }], 0), undefined, 'no term');
  t.equal(commandsIn([{ ...entry(1), Index: 2 }], 0), undefined, 'another numbering');
  const known = afterFourCommands();
  t.same(commandsIn([entry(1)], 0, known), [1]);
  t.equal(commandsIn([PLACEHOLDER], 0, known), undefined, 'an erased snapshot');
  const logs = afterFourCommands();
  logs.started(4, { index: 5, term: 2, isLeader: true });
  t.equal(commandsIn([entry(4)], 4, logs), undefined, 'two possible first indexes');
});
