/** Follows docs/start/own-raft.md from the skeleton to a passing lab 3A. */
import { test } from 'tap';
import { skeletonFor } from '../../../../src/tools/cli/lab/skeleton.js';
import { explain } from '../../../../src/tools/labs/failures.js';
import { failuresOf, GUIDE, guidedRaft, load, testOf } from './rafts.js';

test("the skeleton fails with the guide's story, which points to the first TODO", async (t) => {
  const raft = await load({ 'raft.js': skeletonFor('raft.js') });
  const story = explain(raft, testOf(raft, 'A/InitialElection'), { seed: 1 })?.lines.join('\n');
  t.match(story, /^Failed check at \d+ ms: there is no leader/m);
  for (const line of /```text\n(.*?)\n```/s.exec(GUIDE)?.[1]?.split('\n') ?? ['no story'])
    t.ok(story?.includes(line), line);
});

test("the guide's steps pass lab 3A", async (t) => {
  t.same(failuresOf(await load({ 'raft.ts': guidedRaft('raft.ts') }), /^A/, 5), []);
});
