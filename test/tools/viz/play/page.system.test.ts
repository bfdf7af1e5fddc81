import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import { type Test, test } from 'tap';
import type { AnyStateMachine } from 'xstate';
import { stream } from '../../../../src/runtime/random/prng.js';
import { PHRASE_SIZE } from '../../../../src/tools/charts/overview-boxes.js';
import { ROOT } from '../../../docs/documents.js';
import { projectWith } from '../../cli/user-project.js';
import { inChromium, openBrowser, reload } from '../chromium.js';
import { editorOf, exportPlayer, openPlayer, press, submit } from './controls.js';
import { counter, shop } from './machines.js';
import { after, type Move, movesOf, type Reference, started } from './reference.js';

const SEED = 1;
const MARKUP = '</script><img src=x>';
const ORDER = `import { fromPromise, setup } from 'xstate';
  const charge = fromPromise(async () => 'receipt');
  export const order = setup({ actors: { charge } }).createMachine({
    context: ({ input }) => ({ cents: input.cents }),
    initial: 'unpaid',
    states: {
      unpaid: { on: { pay: 'paying' }, after: { 86400000: 'cancelled' } },
      paying: { invoke: { src: 'charge', onDone: 'paid', onError: 'unpaid' } },
      paid: { type: 'final' },
      cancelled: { type: 'final' },
    },
  });`;
const GATE = `{ "id": "gate", "initial": "shut",
  "states": { "shut": { "on": { "push": { "guard": "isPaid", "target": "open" } } }, "open": {} } }`;

/** The whole chart fits the window only with small labels. */
const STEPS = Array.from({ length: 40 }, (_, at) => {
  return [`step${at}`, { on: { CONTINUE_WITH_THE_NEXT_STEP: `step${(at + 1) % 40}` } }];
});

const FILES = {
  'machines.ts': readFileSync(join(ROOT, 'test/tools/viz/play/machines.ts')),
  'order.mjs': ORDER,
  'gate.json': GATE,
  'server.mjs': `import 'node:fs'; import { createMachine } from 'xstate';
    const gate = ${GATE}; if (process.env.PATH) gate.states.broken = {};
    export default createMachine({ ...gate, id: 'server', context: { cwd: process.cwd() } },
      { guards: { isPaid: () => 'SECRET' } });`,
  'front.mjs': `import './a.css'; import logo from './logo.svg?url'; import { n } from './n';
    import { assign, createMachine } from 'xstate';
    document.querySelector('main').remove();
    const theme = window.localStorage.getItem('theme') ?? import.meta.env.THEME ?? '${MARKUP}';
    export const front = createMachine({ context: { theme, logo, n },
      on: { '${MARKUP}': { actions: assign(() => { throw new Error(theme); }) } } });`,
  'Till.vue': `<script setup>import { setup } from 'xstate'; import { api } from 'shop';
    const guards = { isOpen: () => api.isOpen(), hasFunds() { throw new Error('provide this') } };
    const pay = { guard: 'hasFunds', target: 'paid', description: 'As in the app' };
    const till = () => setup({ guards }).createMachine({ initial: 'open',
      states: { open: { on: { pay, [api.ASK]: { guard: 'isOpen' } } }, paid: {} } });</script>`,
  'tally.ts': `import { randomUUID } from 'node:crypto'; import * as x from 'xstate';
    const add = { actions: x.assign({ count: ({ context }) => context.count + 1 }) };
    const close = { actions: x.assign({ receipt: () => randomUUID() }) };
    export const tally = x.createMachine({ context: { count: 0 }, on: { add, close } });`,
  'large.json': JSON.stringify({ initial: 'step20', states: Object.fromEntries(STEPS) }),
  'n.ts': `import one from 'one'; import data from './data.json';
    export const n: number = await Promise.resolve(one + data.two);`,
  'data.json': '{ "two": 2 }',
  'node_modules/one/index.js': 'module.exports = 1;',
};

const DISPLAY = `(() => {
  const all = (selector, read) => [...document.querySelectorAll(selector)].map(read).sort();
  return {
    active: all('.active[data-state]', (it) => it.dataset.state).filter(Boolean),
    context: all('.player-field', (it) => it.children[0].textContent + it.children[1].textContent),
    buttons: all('.player [aria-disabled]', (it) => it.textContent),
    problem: document.querySelector('.player-problem').textContent,
  };
})()`;
/** Presses all buttons in one call, because a round trip for each would take most of the time. */
const PLAY = `async (moves) => {
  const seen = [];
  for (const { label, payload } of moves) {
    const buttons = [...document.querySelectorAll('.player button')];
    const button = buttons.find((it) => it.textContent === label);
    if (button === undefined) break;
    if (payload) {
      button.nextSibling.value = JSON.stringify(payload);
      button.nextSibling.dispatchEvent(new Event('input'));
    }
    const isBlocked = button.ariaDisabled === 'true';
    button.click();
    if (!isBlocked) await new Promise((resolve) => {
      const body = document.querySelector('.player-body');
      new MutationObserver(resolve).observe(body, { childList: true });
    });
    seen.push({ label, isBlocked, ...${DISPLAY} });
  }
  return seen;
}`;

function displayOf(reference: Reference): object {
  const { _nodes, context } = reference.root;
  return {
    active: _nodes
      .map((it) => it.path.join('.'))
      .filter(Boolean)
      .sort(),
    context: Object.entries(context)
      .map(([key, value]) => key + JSON.stringify(value))
      .sort(),
    buttons: movesOf(reference, 0)
      .map((it) => it.label)
      .sort(),
    problem: '',
  };
}

/** Returns the number of different buttons that it has pressed. */
async function walk(t: Test, page: Page, machine: AnyStateMachine, steps: number): Promise<number> {
  const random = stream(SEED, machine.id);
  const input = { cents: 1999 };
  await submit(page, 'Input', input);
  const past: Reference[] = [];
  let now: Reference = { root: started(machine, input) };
  const pressed: Pick<Move, 'label'>[] = [];
  const expected: object[] = [];
  while (pressed.length < steps) {
    const moves = movesOf(now, random.below(3));
    const isBack = moves.length === 0 || (past.length > 0 && random.below(8) === 0);
    const move = isBack ? undefined : moves[random.below(moves.length)];
    const { label = 'Back', isBlocked = false } = move ?? {};
    if (move && !isBlocked) past.push(now);
    now = move ? after(now, move) : (past.pop() as Reference);
    pressed.push(move ?? { label });
    expected.push({ label, isBlocked, ...displayOf(now) });
  }
  const seen = await page.evaluate(`(${PLAY})(${JSON.stringify(pressed)})`);
  t.strictSame(seen, expected, `seed ${SEED}`);
  await reload(page);
  await page.locator('.active[data-state]').first().waitFor();
  t.strictSame(await page.evaluate(DISPLAY), displayOf(now), 'the link gives the same state');
  return new Set(pressed.map((it) => it.label)).size;
}

async function playTill(t: Test, page: Page): Promise<void> {
  t.match(await page.locator('.player-notice').allInnerTexts(), [/incomplete/]);
  t.match(await page.textContent('.player details:not([open])'), /shop \(not found/);
  t.ok(await page.getByRole('checkbox', { name: 'isOpen' }).isChecked());
  t.equal(await page.getByRole('textbox').count(), 0, 'empty editors are hidden');
  t.equal(await page.textContent('.blocked .label'), 'pay [hasFunds] “As in the app”');
  for (const control of ['.blocked .label', 'text=take anyway >> visible=true']) {
    await page.click(control);
    t.equal(await page.textContent('.player-state'), 'paid');
    t.equal(await page.textContent('.player-step mark'), 'assumed');
    await press(page, 'Back');
  }
  await (await editorOf(page, 'Payload of pay')).fill(`{"id":"${'x'.repeat(500)}"}`);
  const overflows = `[...document.querySelectorAll(':is(.player-body, .chart-sheet)')]
    .some((it) => it.scrollWidth > it.clientWidth)`;
  t.notOk(await page.evaluate(overflows));
  for (const [format, start] of Object.entries({ SVG: /^<svg.*>paid</s, PNG: /^.PNG/ })) {
    const [saved] = await Promise.all([
      page.waitForEvent('download'),
      page.click(`text=${format}`),
    ]);
    t.equal(saved.suggestedFilename(), `till.${format.toLowerCase()}`);
    t.match(readFileSync(await saved.path(), 'latin1'), start);
  }
}

test('the player', inChromium, async (t) => {
  const cwd = projectWith(t, FILES);
  const { address, stderr } = await exportPlayer(t, cwd, Object.keys(FILES).slice(0, 8));
  const page = await openPlayer(t, await openBrowser(t), address);
  const open = async (name: string): Promise<Page> => {
    await page.evaluate(`history.replaceState(null, '', '#${name}')`);
    await reload(page);
    await page.locator('.active[data-state]').first().waitFor();
    return page;
  };
  const { order } = await import(pathToFileURL(join(cwd, 'order.mjs')).href);

  await t.test("agrees with XState's transition at every step", async (t) => {
    t.equal(await walk(t, await open('counter'), counter, 30), 4);
    t.equal(await walk(t, await open('shop'), shop, 180), 12);
    t.equal(await walk(t, await open('order'), order, 40), 5);
  });

  await t.test('has buttons on the arrows, also in a child machine', async (t) => {
    await open('shop');
    t.match(await page.textContent('.player'), "Blocked by [event['n'] > 0]");
    await submit(page, 'Payload of buy', { n: 1 });
    await (await editorOf(page, 'Payload of resolve charge')).fill('{"n": 7}');
    await page.locator('.enabled .label', { hasText: 'done: charge' }).click();
    t.same(await page.locator('ins, del').allInnerTexts(), ['7', '0']);
    t.match(await page.textContent('.player-step'), /sideEffect.*start courier/);
    await press(page, 'courier');
    await page.locator('.enabled .label', { hasText: 'done: route' }).click();
    t.equal(await page.textContent('.player-state'), 'driving');
  });

  await t.test('keeps the payloads of its steps through a reload', async (t) => {
    await open('shop');
    await submit(page, 'Payload of buy', { n: 4 });
    await press(page, 'Back');
    await page.getByLabel('Payload of buy').waitFor();
    await reload(page);
    t.equal(await page.getByLabel('Payload of buy').inputValue(), '{"n":4}');
  });

  await t.test('lets the user choose guards that have no code', async (t) => {
    t.match(stderr, "the page contains the code of 'machines.ts'");
    t.match(stderr, "'server' cannot run in a browser");
    const html = readFileSync(new URL(address), 'utf8');
    t.notOk(html.includes('SECRET') || html.includes(cwd));
    for (const name of ['gate', 'server']) {
      await open(name);
      await page.getByRole('checkbox').click();
      t.equal(await page.textContent('.player-note'), 'Blocked by [isPaid]');
      await page.getByRole('checkbox').click();
      await page.click('.enabled .label');
      t.equal(await page.textContent('.player-state'), 'open');
    }
    t.match(await page.textContent('.player-notice'), 'Node.js runs the file for real');
  });

  await t.test('runs the code of a machine that imports node:crypto', async (t) => {
    await open('tally');
    await press(page, 'add');
    t.same(await page.locator('ins, del').allInnerTexts(), ['1', '0']);
    t.equal(await page.locator('.player-notice').count(), 0);
  });

  await t.test('opens a large chart at a readable size, on its initial state', async (t) => {
    await open('large');
    const zoom = Number(
      await page.evaluate(`document.querySelector('.chart-sheet svg').getScreenCTM().a`),
    );
    t.ok(zoom * PHRASE_SIZE >= 10, `zoom ${zoom}`);
    const sheet = await page.locator('.chart-sheet').boundingBox();
    const state = await page.locator('[data-state="step20"]').boundingBox();
    t.ok(sheet && state && state.x >= sheet.x && state.x + state.width <= sheet.x + sheet.width);
    t.ok(sheet && state && state.y >= sheet.y && state.y + state.height <= sheet.y + sheet.height);
  });

  await t.test("plays an application's machine", async (t) => playTill(t, await open('till')));

  await t.test('runs a front-end module, and shows its text and its errors as text', async (t) => {
    await open('front&run=cut');
    t.match(await page.textContent('.player-problem'), 'The link is incomplete');
    await page.click('.event.enabled');
    t.match(await page.textContent('.player-problem'), `assign threw: ${MARKUP}`);
    const values = await page.locator('.player-field code').allInnerTexts();
    t.same(values, [`"${MARKUP}"`, '"./logo.svg?url"', '3']);
    t.equal(await page.locator('img').count(), 0);
  });
});
