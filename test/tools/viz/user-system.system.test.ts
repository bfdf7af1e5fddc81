/** The visualizer for a user's system: in the playground, on threads, and as a recorded failure. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import tap, { type Test } from 'tap';
import { ROOT } from '../../docs/documents.js';
import { HAS_REPEATS, scaledTest, test } from '../../repeats.js';
import { conclave } from '../cli/child.js';
import { AWKWARD_SYSTEM, BROKEN_SYSTEM } from './awkward-system.js';
import { inChromium, openBrowser, openPage, reload } from './chromium.js';
import { advance, click } from './controls.js';
import { project, serve, shows } from './served-system.js';

tap.setTimeout(300_000);

/** Checks the page at the end of the protocol. */
async function checkViews(t: Test, page: Page): Promise<void> {
  const states = { coordinator: 'served', g1n1: 'answered', 'mr-worker-1': 'answered', c1: 'over' };
  for (const [name, state] of Object.entries(states)) {
    await shows(page, `.badge[data-in="${state}"] text`, name);
    await shows(page, `.node[data-actor="${name}"] .term`, state);
  }
  const titles = await page.locator('.chart-caption b').allTextContents();
  t.same(titles.sort(), ['g1n1, mr-worker-1', 'raft', 'raft']);
  await shows(page, '.contexts tr', /served.*answers 2.*<b>/);
  await page.click('[data-actor="coordinator"]');
  for (const [tab, text] of Object.entries({
    state: '"answers": 2',
    events: 'sends to mr-worker-1: ping(note "<i>")',
    figures: 'pong',
    chart: 'asking → served',
  })) {
    await page.click(`#tab-${tab}`);
    await shows(page, `#panel-${tab}`, text);
    await click(page, tab === 'chart' ? 'Menu' : 'Jump');
    const builtIn =
      /Raft|MapReduce|[Tt]ask|[Ee]lection|leader|commit|Logs|[Hh]eartbeat|custom|group/;
    t.notMatch(await page.innerText('body'), builtIn, tab);
    await page.keyboard.press('Escape');
  }
}

async function killAndHeal(page: Page): Promise<void> {
  await page.click('[data-actor="g1n1"]');
  await page.click('[data-do="kill"]');
  await shows(page, '#panel-chart .down', 'g1n1');
  await page.keyboard.press('h');
  await shows(page, '.badge[data-in="idle"] text', 'g1n1');
}

type Save = (source: string) => void;

/** Waits for a complete search, and then saves three kinds of invalid code. */
async function checkPassAndErrors(t: Test, page: Page, save: Save): Promise<void> {
  await shows(page, '#search', /No violation in [\d,]+ runs/);
  t.notOk(await page.isVisible('#stand-ins'), 'only the stubbed invoke uses node:fs');
  save(AWKWARD_SYSTEM.replace('number = 2', 'number = = 2'));
  await shows(page, '.build-error', /previous code.*app\.ts:5/s);
  save(AWKWARD_SYSTEM.replace('stubs:', '//'));
  await shows(page, '.build-error', "the invoke 'read' has no stub");
  save(AWKWARD_SYSTEM.replace('context.answers + 1', 'context.no.field'));
  await shows(page, '#broken', /Error in the code.*coordinator.*field/);
}

/** The mistake needs the simulated time of the load, so the browser must repeat that too. */
async function checkLinearizable(t: Test, page: Page, save: Save): Promise<void> {
  const example = readFileSync(join(ROOT, 'examples/kv-server.ts'), 'utf8');
  const broken = example.replace("? 'maybe'", "? (LOADED_AT === 19e11 ? 'version' : 'maybe')");
  save(`${broken}const LOADED_AT = Date.now();`);
  await shows(page, '#search', 'no order of the calls');
  await click(page, 'Show the failure');
  await shows(page, '#broken', /no order of the calls.*put-if/s);
  t.notOk(await page.isVisible('#stand-ins'));
}

/** The browser must send the same requests as the search, and its stubs must choose alike. */
async function checkRequests(page: Page, save: Save): Promise<void> {
  const example = readFileSync(join(ROOT, 'examples/checkout.ts'), 'utf8');
  save(example.replace("target: 'unconfirmed'", "target: 'holding'"));
  await shows(page, '#search', 'was charged twice');
  await click(page, 'Show the failure');
  await shows(page, '#broken', 'was charged twice');
}

/** The browser must create the same id as the search. A system that only waits is not green. */
async function checkIdsAndIdleness(t: Test, page: Page, save: Save): Promise<void> {
  const source = (invariant: string): string => `import { randomUUID } from 'node:crypto';
    import { defineSystem } from 'conclave/system'; import { createMachine } from 'xstate';
    const machine = createMachine({ context: () => ({ id: randomUUID() }), on: { pay: {} } });
    export default defineSystem({ actors: { a: { machine } }, invariant: ({ a }) => ${invariant} });`;
  save(source("'the id is ' + a.context.id"));
  await shows(page, '#search', 'the id is');
  await click(page, 'Show the failure');
  await shows(page, '#broken', /the id is [\da-f]{8}-/);
  t.notOk(await page.isVisible('#stand-ins'));
  save(source('true'));
  await shows(page, '#search[data-state="stopped"]', /Nothing was tested.*never sent: pay/);
}

async function checkStandIn(page: Page, save: Save): Promise<void> {
  // The browser's stand-in for this import never throws, so only the search sees the failure.
  const asserting = BROKEN_SYSTEM.replace("'too many answers'", "fail('asserted')");
  save(`${asserting}import { fail } from 'node:assert';`);
  await shows(page, '#search', 'asserted');
  await shows(page, '#stand-ins', 'node:assert');
  const [recording] = await Promise.all([
    page.waitForEvent('popup'),
    click(page, 'Show the failure'),
  ]);
  await shows(recording, '#broken', 'asserted');
}

scaledTest(
  'the playground runs a system, and searches it again after each save',
  inChromium,
  async (t) => {
    const { page, stop, save } = await serve(
      t,
      'playground app.ts --port 0 --no-open',
      /http:.*\n/,
      AWKWARD_SYSTEM,
    );
    await page.click('[data-do="next message"]');
    await shows(page, '.message text', 'ping');
    await advance(page, 1000);
    await checkViews(t, page);
    await page.click('#step');
    await shows(page, '#status', 'no more events');
    t.notOk(await page.evaluate('conclave.player.isOver'), 'a fault can wake an idle system');
    await killAndHeal(page);
    if (HAS_REPEATS) await checkPassAndErrors(t, page, save);
    save(BROKEN_SYSTEM);
    await shows(page, '#search', 'too many answers');
    await click(page, 'Show the failure');
    await shows(page, '.run-title', 'shrunk');
    await shows(page, '#broken', 'too many answers');
    await click(page, 'Read its story');
    await shows(page, '.failure-story', /gets pong.*Replay: conclave sim app\.ts/s);
    if (HAS_REPEATS) {
      await checkLinearizable(t, page, save);
      await checkRequests(page, save);
      await checkIdsAndIdleness(t, page, save);
      await checkStandIn(page, save);
    }
    await stop();
  },
);

test(
  'the live view shows a protocol that ended before the browser connected',
  inChromium,
  async (t) => {
    const { page, stop } = await serve(
      t,
      'run app.ts --keep --http-port 0',
      /served/,
      AWKWARD_SYSTEM,
    );
    await checkViews(t, page);
    await reload(page);
    await killAndHeal(page);
    await click(page, 'Replay');
    await page.evaluate(
      'conclave.seekPosition(conclave.player.recording.flights.all[0].sentPosition)',
    );
    await shows(page, '.message text', 'ping');
    await stop();
  },
);

test('the page of a shrunk failure has the charts and the messages', inChromium, async (t) => {
  const { stdout } = await conclave(['sim', 'app.ts', '--json'], project(t, BROKEN_SYSTEM));
  const page = await openPage(t, await openBrowser(t), JSON.parse(stdout).shrunk.link);
  await shows(page, '#broken', 'too many answers');
  t.equal(await page.locator('.run .host').textContent(), 'simulation');
  await checkViews(t, page);
  await page.setViewportSize({ width: 390, height: 800 });
  t.equal(await page.evaluate('document.documentElement.scrollWidth'), 390);
});
