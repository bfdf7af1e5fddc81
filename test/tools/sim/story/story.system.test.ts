import { type Test, test } from 'tap';
import { withScenario } from '../../../../src/tools/scenarios/index.js';
import type { RunOptions } from '../../../../src/tools/sim/prepared-run.js';
import { storyOf } from '../../../../src/tools/sim/story/story.js';

const NO_FAULTS = { nodes: 2, keep: 'none', durationMicros: 2_000_000 };

/** Checks the size of the first failing seed's story, and returns it with its rows unwrapped. */
function told(t: Test, scenario: string, bug: string, options: Partial<RunOptions> = NO_FAULTS) {
  for (let seed = 1; seed <= 200; seed++) {
    const lines = storyOf(withScenario({ scenario, bug, seed, ...options }))?.lines;
    if (lines === undefined) continue;
    const fits = lines.length <= 40 && lines.every((it) => it.length <= 100);
    t.ok(fits, `the story of ${bug} with seed ${seed} fits into 40 lines of 100 columns`);
    return lines.join('\n').replace(/\n( +\|)+ +|\n {2}(?![ \d]|ms )/g, ' ');
  }
  throw new Error(`no seed fails with ${bug}`);
}

test('story: defines the terms that it uses, and reports only what happened', (t) => {
  const vote = told(t, 'raft', 'A1-vote-not-written');
  t.match(vote, /writes nothing, votes for n\d \(/);
  t.notMatch(vote, /^(Round|Read lease|Sleep):/m);
  t.match(
    told(t, 'raft', 'A2-term-before-vote', { ...NO_FAULTS, nodes: 1 }),
    'with no vote on disk, but needs a majority of n1',
  );
  const lease = told(t, 'raft', 'lease-outlasts-sleep');
  t.match(lease, /^Round: .*\nRead lease: .*\nPre-vote: .*\nSleep: /m);
  t.match(lease, /round \d+ first sent at \d+ ms/);
  t.end();
});

test('story: shows syncs and heartbeats only if the violation concerns them', (t) => {
  t.notMatch(told(t, 'raft', 'A4-vote-forgotten'), 'disk sync');
  t.match(told(t, 'raft', 'A1-vote-not-written'), 'disk sync');
  const commit = told(t, 'raft', 'B1-old-terms-by-counting', { nodes: 3 });
  t.notMatch(commit, /heartbeat interval|disk sync$/m);
  t.match(told(t, 'mapreduce', 'progress-unnoted'), /heartbeat of (\S+) .*abandons \1/s);
  t.end();
});

test('story: follows a MapReduce attempt from its assignment to the violation', (t) => {
  for (const scenario of ['mapreduce', 'mapreduce-replicated']) {
    const story = told(t, scenario, 'reports-before-rename');
    t.match(story, /assigns (r\d\.\d).*only part of job\/\1.*accepts \1.*client commits/s);
    t.notMatch(story, /heartbeat|Append/);
  }
  t.end();
});

test('story: explains a lost file, and marks a fault that has no column', (t) => {
  const story = told(t, 'mapreduce', 'reads-unchecked', { nodes: 3, keep: 'lost-output:1' });
  t.match(story, /assigns (m\d+\.\d).*lost file job\/\1\S+ in \S+ treats it as empty/s);
  t.match(story, /^\*: a step of a node\. !: a fault\./m);
  t.match(story, /\d ![| ]+FAULT: the map output/);
  t.notMatch(story, 'the job has ended: exits');
  t.end();
});

test('story: states the task timeout only if it matters', (t) => {
  t.match(told(t, 'mapreduce', 'progress-unnoted'), 'task timeout: ');
  t.notMatch(told(t, 'mapreduce', 'reports-before-rename'), 'task timeout');
  t.end();
});
