/** Playing a user's system by hand in a browser, in the playground and under `conclave run`. */
import type { Page } from 'playwright-core';
import tap, { type Test } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { inChromium, reload, waitUntil } from './chromium.js';
import { click, clickInMenu } from './controls.js';
import { serve, shows } from './served-system.js';

tap.setTimeout(300_000);

const PLAYGROUND = 'playground app.ts --port 0 --no-open';
const IMPORTS = `import { defineSystem, member } from 'conclave/system';
import { assign, createMachine, enqueueActions, fromPromise, sendTo, setup } from 'xstate';
`;

const SHOP = `${IMPORTS}
let wraps = 0;
const order = setup({
  guards: { hasItems: ({ context }) => context.items.length > 0 },
  actors: { charge: fromPromise(async () => 'ok') },
}).createMachine({
  id: 'order',
  context: { items: [] },
  initial: 'open',
  states: {
    open: {
      after: { 900000: 'expired' },
      on: {
        add: { actions: assign({ items: ({ context, event }) => [...context.items, event.name] }) },
        pay: { guard: 'hasItems', target: 'paid', description: 'needs an item' },
        crash: 'crashing',
        tear: { actions: () => { throw new Error('torn'); } },
        wrap: { guard: () => { if (wraps++ === 0) throw new Error('no paper'); return true; } },
      },
    },
    crashing: { invoke: { src: 'charge', onDone: { actions: () => { throw new Error('no <b>card'); } } } },
    paid: {},
    expired: {},
  },
});
const feeder = createMachine({
  on: { wrap: { actions: sendTo(member('order', 'k35'), { type: 'wrap' }) }, fill: { actions: enqueueActions(({ enqueue }) => {
    for (let at = 10; at < 50; at++) enqueue.sendTo(member('order', 'k' + at), { type: 'add', name: 'x' });
  }) } },
});
export default defineSystem({
  actors: { feeder: { machine: feeder, persist: true } },
  families: { order: { machine: order, persist: true } },
  stubs: { charge: ({ choose }) => choose(['ok', 'declined']) + choose(['at once', 'much later']) },
  requests: {
    order: { keys: ['A', 'B'], events: [{ type: 'add', name: 'tea' }, { type: 'add', name: 'jam' }, 'pay'] },
  },
});
`;

const arrow = (page: Page, hasText: string) =>
  page.locator('.arrow.enabled .label, .event.enabled', { hasText });
const submit = (page: Page) => page.click('.send-event .primary');

/** Sends an event to the actor, or to the family's selected member. */
async function sendEvent(page: Page, actor: string, type: string): Promise<void> {
  await page.click(`[data-actor="${actor}"]`);
  await click(page, 'send event');
  await page.selectOption('.send-event select', type);
  await submit(page);
}

/** Kills, restarts and pauses the family, whose selected member has one item. */
async function disturbFamily(t: Test, page: Page, item: string): Promise<void> {
  await page.click('[data-do="kill"]');
  await shows(page, '[data-actor="order"] .term', 'down');
  await sendEvent(page, 'order', 'add');
  await shows(page, '#status', 'order is down, so the event was not sent');
  await page.click('[data-do="restart"]');
  await shows(page, '[data-actor="order"] .term', /^[1-9]\d* member/);
  await page.click('[data-do="pause"]');
  await shows(page, '[data-actor="order"] .term', 'paused');
  await sendEvent(page, 'order', 'add');
  await shows(page, '#status', 'order is paused');
  await shows(page, '[data-actor="order"] .backlog', '1 held');
  await page.click('[data-do="resume"]');
  t.equal(await page.locator('#status.shown', { hasText: 'is paused' }).count(), 0);
  await shows(page, '.member-lookup output', `[${item}, tea]`);
}

/** Creates the member B, whose guard refuses to pay before an item is added. */
async function payForB(t: Test, page: Page): Promise<void> {
  await page.click('[data-actor="order"]');
  await arrow(page, 'pay').click({ modifiers: ['Shift'] });
  await shows(page, '.chart-details', 'needs an item');
  await click(page, 'Close the transitions');
  await arrow(page, 'pay').click();
  t.equal(await page.inputValue('.send-event select'), 'pay');
  await page.locator('.send-event').getByRole('button', { name: 'B', exact: true }).click();
  await submit(page);
  await shows(page, '.chart-caption .last', 'order#B ignores pay: the guard [hasItems] is false');
  await shows(page, '.chart .timer', /in 1[0-5] min/);
  await page.click('#tab-state');
  await shows(page, '#panel-state', /order#B.*after 900000: in 1[0-5] min/s);
  await page.click('#tab-chart');
  await arrow(page, 'add').click();
  t.equal(await page.inputValue('.send-event input'), 'B');
  await click(page, '{"name":"jam"}');
  await submit(page);
  await shows(page, '.member-lookup output', /open.*\[jam\]/);
}

/** Creates 40 members, and selects one from the second page of their list. */
async function findMember(page: Page): Promise<void> {
  await sendEvent(page, 'feeder', 'fill');
  await shows(page, '[data-actor="order"] .term', '41 members');
  await page.click('[data-actor="order"]');
  await page.click('.badge[data-in="open"]');
  await shows(page, '.member-list b', '40 in open');
  await click(page, 'next ›');
  await click(page, 'k35');
  await shows(page, '.member-lookup output', /open.*\[x\]/);
}

/** Replays the run up to the wait at which it has paused. */
async function replay(page: Page): Promise<void> {
  // The prompt is drawn later than the button. A slow replay cannot end before the prompt is empty.
  await page.evaluate('conclave.setSpeed(0.01)');
  await click(page, 'Replay');
  await shows(page, '#play', 'Pause');
  await page.locator('#prompt', { hasText: 'Play skips to' }).waitFor({ state: 'detached' });
  await page.evaluate('conclave.setSpeed(10)');
  await shows(page, '#prompt', 'Play skips to');
}

test('the playground plays a shop by clicks on its arrows', inChromium, async (t) => {
  const { page, stop } = await serve(t, PLAYGROUND, /http:.*\n/, SHOP);
  await page.evaluate('conclave.setSpeed(10)');
  await payForB(t, page);
  t.equal(await arrow(page, 'crash').count(), 0, 'only the events of requests are marked');
  await disturbFamily(t, page, 'jam');
  await shows(page, '#cluster .why', '“time out” fires “after 15min” of order#B');
  await shows(page, '#prompt', 'Play skips to “after 15min” of order#B');
  await reload(page);
  await shows(page, '.member-lookup output', '[jam, tea]');
  await clickInMenu(page, 'Share');
  await shows(page, '#status', 'Others need your code and the file from Save trace');
  await replay(page);
  await page.locator('.arrow.enabled', { hasText: 'pay' }).press('Enter');
  await shows(page, '.badge[data-in="paid"] text', '1 × order');
  t.equal(await page.locator('.chart .timer').count(), 0);
  await page.click('.member-lookup [data-key="A"]');
  await shows(page, '.member-lookup output', 'no member has this key');
  await arrow(page, 'pay').waitFor();
  await findMember(page);
  await arrow(page, 'pay').click();
  await shows(page, '.chart-caption .last', 'order#k35: open → paid');
  await shows(page, '#play', 'Play');
  await page.click('#play');
  await shows(page, '.badge[data-in="expired"] text', '39 × order');
  await shows(page, '#search', /Never reached: \d state/);
  await page.locator('.unreached[data-state="crashing"]').waitFor();
  await page.click('.member-lookup [data-key="A"]');
  await sendEvent(page, 'order', 'crash');
  await shows(page, '#prompt', 'The stub “charge” of order#A chooses');
  await click(page, 'declined');
  // This is the second click of a double click, after the next question has appeared.
  await page.getByRole('button', { name: 'at once' }).dispatchEvent('click', { detail: 2 });
  t.same(await page.evaluate('conclave.player.question.earlier'), ['declined']);
  await click(page, 'much later');
  await shows(page, '#broken', 'no <b>card');
  // A later playground on this port has another address, and must not repeat this run.
  const [address = ''] = page.url().split('#');
  // The folder stays the same, because the page polls its server by a relative URL.
  await page.evaluate(`history.replaceState(null, '', 'earlier')`);
  await page.goto(address);
  await shows(page, '[data-actor="order"] .term', 'member');
  t.equal(await page.evaluate('conclave.player.session.actions.length'), 0);
  await stop();
});

repeatTest(
  'under run, an arrow opens the dialog, and a failed member is found',
  inChromium,
  async (t) => {
    const { page, stop } = await serve(t, 'run app.ts --keep --http-port 0', /feeder/, SHOP);
    await waitUntil(page, 'conclave.reader?.examples().length > 0');
    await payForB(t, page);
    await arrow(page, 'pay').click();
    await submit(page);
    await shows(page, '.badge[data-in="paid"] text', '1 × order');
    await page.click('#tab-events');
    await shows(page, '#panel-events', /ignores pay.*open → paid/s);
    t.notMatch(await page.textContent('#panel-events'), /handled/);
    await page.click('#tab-chart');
    await findMember(page);
    await sendEvent(page, 'feeder', 'wrap');
    await shows(page, '[data-actor="order"] .backlog', '1 dead letter');
    await page.click('[data-actor="order"]');
    await shows(page, '#letters', /wrap from feeder to order#k35.*no paper/s);
    await click(page, 'retry');
    await shows(page, '#status', 'has handled the dead letter');
    await page.locator('.node.threw').waitFor({ state: 'detached' });
    await sendEvent(page, 'order', 'tear');
    await shows(page, '#exception:visible', 'torn');
    await disturbFamily(t, page, 'x');
    t.notOk(await page.isVisible('#exception'), 'a restart by hand clears the exception');
    await sendEvent(page, 'order', 'crash');
    await shows(page, '[data-actor="order"]', '1 of 41 failed');
    await page.fill('.member-lookup:visible input', '');
    await arrow(page, 'pay').click();
    await waitUntil(page, `document.querySelector('.send-event input').value === 'A'`);
    await click(page, 'Cancel');
    await click(page, '1 failed');
    await shows(page, '.member-list b', '1 failed');
    await click(page, 'k35');
    await shows(page, '.member-lookup output', /crashing.*no <b>card/);
    await stop(1);
  },
);

const WASHER = `${IMPORTS}
const steps = (...names) => ({
  initial: names[0],
  states: Object.fromEntries(names.map((it, at) => [it, { on: names[at + 1] ? { ['after ' + it]: names[at + 1] } : {} }])),
});
const washer = (initial) => createMachine({
  id: 'washer',
  type: 'parallel',
  states: {
    door: steps('closed', 'open'),
    cycle: {
      initial,
      states: {
        refused: { on: { start: 'running' } },
        running: {
          type: 'parallel',
          on: { pause: 'paused' },
          states: { drum: steps('soak', 'wash', 'spin', 'done'), heater: steps('heating', 'warm') },
        },
        paused: { on: { resume: 'running' } },
      },
    },
  },
});
export default defineSystem({ actors: { one: { machine: washer('refused') }, two: { machine: washer('paused') } } });
`;

/** Waits until so many leaf states are active, and all are inside the chart's pane. */
const activeInView = (page: Page, count: number) =>
  waitUntil(
    page,
    `[...document.querySelectorAll('.state.active.atomic')].filter((state) => {
      const [it, pane] = [state, state.closest('.chart-sheet')].map((it) => it.getBoundingClientRect());
      return it.left >= pane.left && it.right <= pane.right && it.top >= pane.top && it.bottom <= pane.bottom;
    }).length === ${count}`,
  );

/** The spread reads every variable, but the module names only one. */
const SETTINGS = `${IMPORTS}
const names = Array.from({ length: Number(process.env.REPLICAS ?? 2) }, (_, at) => 'r' + at);
const all = { ...process.env };
const machine = createMachine({ initial: 'up', states: { up: { after: { 5: 'later' } }, later: {} } });
export default defineSystem({
  actors: Object.fromEntries(names.map((name) => [name, { machine }])),
  invariant: ({ r0 }) => r0.matches('up') || names.length < 4 || 'too many replicas',
});
`;

repeatTest(
  'a large chart shows its active states, and the page has the settings',
  inChromium,
  async (t) => {
    const env = { REPLICAS: '0005', LATE: '1', UNRELATED: 'a-secret' };
    const { page, stop, save } = await serve(t, PLAYGROUND, /http:.*\n/, WASHER, env);
    await shows(page, '[data-actor="one"] .term', 'closed + refused');
    await shows(page, '[data-actor="two"] .term', 'closed + paused');
    await page.click('[data-actor="one"]');
    await page.setViewportSize({ width: 390, height: 800 });
    await page.locator('.machines button').first().click();
    await activeInView(page, 2);
    await arrow(page, 'start').click();
    await submit(page);
    await activeInView(page, 3);

    save(SETTINGS);
    await shows(page, '#stand-ins', /uses the environment variable REPLICAS\. A saved page/);
    t.equal(await page.locator('#cluster [data-actor]').count(), 5);
    const fetched = (path: string) =>
      page.evaluate<string>(`fetch('${path}').then((it) => it.text())`);
    t.equal(await fetched('variables.json'), '{"REPLICAS":"0005"}');
    t.notMatch(await fetched('.'), /"0005"|a-secret/);
    await click(page, 'Show the failure');
    await shows(page, '#broken', 'too many replicas');
    await click(page, 'Read its story');
    await shows(page, '.failure-story li', /r0 times out/);
    const sideways = `[...document.querySelectorAll('.failure-story, .failure-story *')]
    .filter((it) => it.scrollWidth > it.clientWidth).length`;
    t.equal(await page.evaluate(sideways), 0, 'the story fits a phone');

    save(SETTINGS.replace('names.length < 4', "!process.env['LA' + 'TE']"));
    await shows(page, '#stand-ins', 'lacks the environment variable LATE');
    const [recording] = await Promise.all([
      page.waitForEvent('popup'),
      click(page, 'Open its recording'),
    ]);
    await shows(recording, '#broken', 'too many replicas');
    await stop();
  },
);
