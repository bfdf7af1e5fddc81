/** The simulated page cache never evicts data, so the simulator would not notice this omission. */
import { test } from 'tap';
import { ThreadJournal } from '../../../src/runtime/storage/journal/thread-journal.js';

test("thread journal: a dead thread's journal is replayed for each log, and kept", async (t) => {
  const calls: string[] = [];
  const journal = new ThreadJournal({
    path: 'journal.0',
    exists: () => true,
    create: () => void calls.push('create'),
    replay: (actor) => calls.push(`replay ${actor}`),
    remove: () => calls.push('remove'),
    findCorruption: () => undefined,
    retire: () => calls.push('retire'),
    removeMember: (actor) => calls.push(`remove ${actor}`),
    setCheckpointTimer: () => () => {},
  });
  for (const actor of ['a', 'b']) journal.join(actor, true, () => {});
  for (const actor of ['a', 'b']) journal.leave(actor, () => calls.push(`${actor} left`));
  t.strictSame(calls, ['replay a', 'replay b', 'a left', 'b left']);
});
