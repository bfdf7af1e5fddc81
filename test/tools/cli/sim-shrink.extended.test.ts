import { readFileSync } from 'node:fs';
import { type Test, test } from 'tap';
import { examplesOf } from '../../docs/examples.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';
import { conclave } from './child.js';

interface Shrunk {
  readonly faults: number;
  readonly operations: number;
  readonly story: readonly string[];
  readonly replay: string;
  readonly link: string;
}

async function shrunkBy(line: string, cwd: string): Promise<Shrunk> {
  const { stdout, stderr } = await conclave([...line.split(' '), '--json'], {
    cwd,
    env: { TMPDIR: cwd },
  });
  const { shrunk } = JSON.parse(stdout);
  if (shrunk === undefined) throw new Error(`${line} printed no story: ${stderr}`);
  return shrunk;
}

/** Shrinks a failure, and checks that the printed command and link lead to the same failure. */
async function explain(t: Test, words: string, files: Record<string, string>, banner: RegExp) {
  const cwd = t.testdir(files);
  const shrunk = await shrunkBy(`sim ${words} --seeds 1..50 --shrink`, cwd);
  t.ok(shrunk.story.length <= 40);
  t.same((await shrunkBy(shrunk.replay.replace('conclave ', ''), cwd)).story, shrunk.story);
  const page = await openPage(t, await openBrowser(t), shrunk.link);
  await page.locator('#broken', { hasText: banner }).waitFor();
  return { ...shrunk, text: shrunk.story.join('\n') };
}

test('sim --shrink: explains a Raft bug', inChromium, async (t) => {
  const shrunk = await explain(t, '--bug A4-vote-forgotten', {}, /vote/);
  t.match(shrunk, { faults: 0, operations: 0, nodes: 2 });
  t.match(shrunk.text, /votes for n\d.*becomes leader.*changes votedFor from n\d to[\s|]+none/s);
});

test("sim --shrink: explains the guide's state machine", inChromium, async (t) => {
  const guide = readFileSync(
    new URL('../../../../docs/guides/simulator.md', import.meta.url),
    'utf8',
  );
  const files = { 'bank.mjs': examplesOf(guide).files.get('bank.js') as string };
  const shrunk = await explain(t, 'bank.mjs', files, /disagrees with/);
  t.match(shrunk, { faults: 0, operations: 1, nodes: 2 });
});

test(
  'sim --shrink: keeps the calls that the final check of a workflow expects',
  inChromium,
  async (t) => {
    const workflow = `
    import { createMachine } from '${import.meta.resolve('xstate')}';
    const open = { on: { pay: { guard: ({ event }) => event.cents !== 3, target: 'paid' } } };
    export const order = createMachine({ initial: 'open', states: { open, paid: {} } });
    export function workload({ client }) {
      for (const id of '12345') {
        client().create('order', id).send('order', id, { type: 'pay', cents: +id });
      }
    }
    export const finalCheck = (all) =>
      all.every((it) => it.snapshot.matches('paid')) || 'unpaid </script><b>';`;
    const shrunk = await explain(
      t,
      'order.mjs --duration 2',
      { 'order.mjs': workflow },
      /npaid <\/script><b>/,
    );
    t.match(shrunk, { faults: 0, operations: 2, nodes: 1, text: /cents:[\s|]+3/ });
  },
);

test('sim --keep: refuses a misspelt source', async (t) => {
  const line = 'sim --scenario exactly-once --seed 1 --duration 1 --keep crahs:1';
  t.match(await conclave(line.split(' ')), { code: 2, stderr: /keep names 'crahs'/ });
});

test('sim --shrink: says that its summary describes the original run', async (t) => {
  const words = 'sim --bug A4-vote-forgotten --seeds 1..50 --jobs 1 --shrink'.split(' ');
  t.match((await conclave(words)).stdout, /^Before shrinking: \d+ seeds?, .*trace hash/m);
});
