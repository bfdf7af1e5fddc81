import { test } from 'tap';
import { commitTo } from '../../../machines/raft/append.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { appendTo, logAfter } from '../../../machines/raft/log-metadata.js';
import { RAFT_REDUCERS } from '../../../machines/raft/reducers.js';
import { DEFAULT_OPTIONS, initialContext, type RaftContext } from '../../../machines/raft/state.js';

const { reportStatus, takeSnapshot, noteDurable } = RAFT_REDUCERS;

function reportedSnapshot(context: RaftContext): number | undefined {
  const [, effects] = reportStatus(context, { type: 'statusRequested', now: 0, waiter: 0 });
  return effects.find((it) => it.type === 'answerStatus')?.status.snapshotIndex;
}

test('raft: the status reports a snapshot only once a crash cannot undo it', (t) => {
  const configuration = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: [] });
  const empty = logAfter({ index: 0, term: 0, configuration });
  const log = appendTo(empty, { first: 1, runs: [[1, 5]], configurations: [], sizeBytes: 50 });
  const input = { id: 'b', options: DEFAULT_OPTIONS, currentTerm: 1, votedFor: null, log };
  let [context] = commitTo(initialContext({ ...input, now: 0, draw: 0 }), 5);
  const tokens = [2, 4].map((index) => {
    const bytes = new Uint8Array(1);
    [context] = takeSnapshot(context, { type: 'snapshotTaken', now: 0, index, bytes });
    return context.writtenToken;
  });
  const reported = [0, ...tokens].map((upTo) => {
    [context] = noteDurable(context, { type: 'persisted', now: 0, upTo });
    return reportedSnapshot(context);
  });
  t.same(reported, [0, 2, 4]);
  t.end();
});
