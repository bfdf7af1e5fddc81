import { test } from 'tap';
import { commitTo } from '../../../machines/raft/append.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { appendTo, logAfter } from '../../../machines/raft/log-metadata.js';
import { DEFAULT_OPTIONS, initialContext } from '../../../machines/raft/state.js';

test('raft: a snapshot in transfer is released when the log has caught up with it (L12)', (t) => {
  const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
  const empty = logAfter({ index: 0, term: 0, configuration });
  const runs = [[1, 5]] as const;
  const log = appendTo(empty, { first: 1, runs, configurations: [], sizeBytes: 50 });
  const hardState = { currentTerm: 1, votedFor: null };
  const input = { id: 'b', options: DEFAULT_OPTIONS, ...hardState, log, now: 0, draw: 0 };
  const incoming = { from: 'a', term: 1, lastIndex: 4, nextOffset: 1000 };
  const receiving = { ...initialContext(input), incoming };

  const [before, applied] = commitTo(receiving, 3);
  t.equal(before.incoming, incoming, 'it would still bring an entry');
  t.same(
    applied.map(({ type }) => type),
    ['apply'],
  );
  const [after, effects] = commitTo(before, 4);
  t.match(after, { commitIndex: 4, incoming: null });
  t.same(
    effects.map(({ type }) => type),
    ['apply', 'dropChunks'],
  );
  t.end();
});
