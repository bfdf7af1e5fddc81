/** The story and the visualizer show a failure's cause, also for a Raft that polls with a timer. */
import { test } from 'tap';
import { explain, violationOf } from '../../../../src/tools/labs/failures.js';
import type { LabTest } from '../../../../src/tools/labs/lab-test.js';
import { isSearch, searchSeeds } from '../../../../src/tools/labs/search/search-test.js';
import type { EventGroup } from '../../../../src/tools/viz/model/describe.js';
import { rowsAround } from '../../../../src/tools/viz/model/event-rows.js';
import { Player } from '../../../../src/tools/viz/model/player.js';
import { loadOwnRaft } from '../../../../src/tools/viz/model/scenarios.js';
import type { Edit } from './mistakes.js';
import { compile, EXAMPLE, edited, load, testOf, unusualRaft } from './rafts.js';

const UP_TO_DATE =
  'lastLogTerm === ownTerm ? lastLogIndex >= lastIndex(server) : lastLogTerm > ownTerm';
const NEEDS_BOTH: Edit = [
  UP_TO_DATE,
  'lastLogTerm >= ownTerm && lastLogIndex >= lastIndex(server)',
];
const NEEDS_ONE: Edit = [UP_TO_DATE, 'lastLogTerm >= ownTerm || lastLogIndex >= lastIndex(server)'];
const COMMITS_TO_OWN_END: Edit = [
  'event.prevLogIndex + event.entries.length);',
  'lastIndex({ ...context, log: mergedLog(context, event) }));',
];
const batchesOf = (count: number): Edit => [
  'server.log.slice(offset(server, prevLogIndex + 1))',
  `server.log.slice(offset(server, prevLogIndex + 1)).slice(0, ${count})`,
];

/** The example with these edits, without `view()`, and with a timer that does nothing. */
function ticking(...edits: readonly Edit[]) {
  const index = `
    import create from './example.ts';
    export default (host) => {
      const tick = () => host.setTimeout(tick, 10);
      tick();
      return { ...create(host), view: undefined };
    };`;
  return { 'raft.ts': index, 'example.ts': edited(EXAMPLE, edits) };
}

function failingSeedOf(labTest: LabTest): number {
  const seeds = isSearch(labTest) ? searchSeeds(labTest) : [1];
  return seeds.find((seed) => violationOf(labTest, { seed })) ?? 0;
}

/** Returns the steps of the first failure's story, each on one line and without its columns. */
async function storyOf(files: Record<string, string>, name: string): Promise<string[]> {
  const raft = await load(files);
  const labTest = testOf(raft, name);
  const lines = explain(raft, labTest, { seed: failingSeedOf(labTest) })?.lines ?? [];
  const joined = lines.join('\n').replace(/\n +(\| +)+(?=\S)/g, ' ');
  return [...joined.matchAll(/^ *\d+ .*? (s\d [a-z].*)$/gm)].map(([, step = '']) => step);
}

test('a stall shows its repeating exchange once, with a count', async (t) => {
  const steps = await storyOf(ticking(NEEDS_BOTH), 'B/Rejoin');
  const refusals = steps.filter((it) => it.includes('replies with voteGranted false'));
  t.equal(new Set(refusals.map((it) => it.slice(0, 2))).size, 2, 'both servers refuse');
  t.equal(refusals.length, 2);
  for (const it of refusals) t.match(it, /\(\d\d similar steps\)$/);
});

test('a story shows the wrong vote, and no timer that does nothing', async (t) => {
  const steps = await storyOf(ticking(NEEDS_ONE), 'B/Search');
  const [, term] =
    /\(.*term (\d+)/.exec(steps.findLast((it) => /becomes leader/.test(it)) ?? '') ?? [];
  t.match(steps.join('\n'), RegExp(`gets RequestVote\\(.*term ${term}\\b.* with voteGranted true`));
  t.notMatch(steps.join('\n'), /times out after \d+ ms$/m);
});

test('a story shows the timer in which the code throws', async (t) => {
  const files = ticking();
  files['raft.ts'] = files['raft.ts'].replace('(tick, 10)', '(() => null.field, 10)');
  t.match((await storyOf(files, 'A/InitialElection')).at(-1), /times out after 10 ms$/);
});

test("the visualizer's list of events has every step of the story, with its fields", async (t) => {
  const files = ticking(COMMITS_TO_OWN_END, batchesOf(1));
  const search = testOf(await load(files), 'B/Search');
  const seed = failingSeedOf(search);
  loadOwnRaft('raft.ts', await compile(files));
  const player = new Player({ scenario: search.scenario.name, seed });
  while (!player.isOver && player.session.violations.length === 0) player.advance(100_000);
  const groups = new Set<EventGroup>(['steps', 'messages']);
  const filter = { groups, actor: undefined, words: [], areHeartbeatsShown: false };
  const rows = rowsAround(player, filter, { before: 10_000, after: 0 });
  const texts = rows.map(({ actorName, text }) => `${actorName} ${text.replace(/ from s\d:/, '')}`);
  const story = await storyOf(files, 'B/Search');
  const changes = story.filter((it) => /persists|applies/.test(it));
  t.match(changes.at(-1), /gets AppendEntries\(.*leaderCommit \d.*applies/);
  for (const it of changes) t.ok(texts.includes(it.replace(/, sent at \d+ ms/, '')), it);
  t.notMatch(texts.join('\n'), /times out after 10 ms$/m);
});

test('the search has long logs, and finds a bug behind batches of 64 entries', async (t) => {
  const search = testOf(await load(ticking(COMMITS_TO_OWN_END, batchesOf(64))), 'B/Search');
  const seed = failingSeedOf(search);
  t.equal(violationOf(search, { seed })?.invariant, 'S5');
  const correct = testOf(await load(ticking(batchesOf(64))), 'B/Search');
  t.equal(violationOf(correct, { seed }), undefined);
});

test('a Raft that sends one entry in each heartbeat recovers from a long log', async (t) => {
  const slow = unusualRaft({ sendsOnlyHeartbeats: true, entriesMax: 1, heartbeatTicks: 7 });
  const search = testOf(await load({ 'raft.js': slow }), 'B/Search');
  // These are the first seeds with a long log.
  for (const seed of [10, 26, 29]) t.equal(violationOf(search, { seed }), undefined, `${seed}`);
});
