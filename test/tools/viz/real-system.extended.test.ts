/** The page of a system with many actors and a large family, and the user's actions on it. */
import type { Page } from 'playwright-core';
import tap, { type Test, test } from 'tap';
import { inChromium } from './chromium.js';
import { advance, click } from './controls.js';
import { serve, shows } from './served-system.js';

tap.setTimeout(300_000);

const SOURCE = `import { defineSystem, member, peer, sender } from 'conclave/system';
import { assign, createMachine, enqueueActions, sendTo, setup } from 'xstate';
const simple = (id: string) =>
  createMachine({ id, initial: 'starting', states: { starting: { on: { go: 'finished' } }, finished: {} } });
const payments = setup({
  guards: {
    isStolen: ({ event }) => event.stolen,
    isExpired: ({ event }) => event.expired,
    hasQuota: () => true,
  },
}).createMachine({
  id: 'payments',
  context: { rows: Array.from({ length: 9000 }, (_, at) => at), since: new Date(0), note: '' },
  initial: 'received',
  on: {
    reset: { target: '.received', actions: assign({ note: ({ event }) => event.note }) },
    fail: { actions: () => { throw new Error('no <b>funds'); } },
  },
  states: {
    received: {
      on: { card: [{ guard: 'isStolen', target: 'refunded' }, { guard: 'isExpired', target: 'refunded' }, 'charging'] },
    },
    charging: { always: { guard: 'hasQuota', target: 'complete' } },
    complete: {},
    refunded: {},
  },
});
const asker = createMachine({
  id: 'asker',
  initial: 'waiting',
  on: {
    fill: { actions: enqueueActions(({ enqueue, event }) => {
      for (let at = 0; at < event.count; at++) enqueue.sendTo(member('depot', 'k' + at), { type: 'hello' });
    }) },
  },
  states: {
    waiting: { entry: sendTo(peer('helper'), { type: 'ask' }), on: { answer: 'answered' }, after: { 60000: 'gaveUp' } },
    answered: {},
    gaveUp: {},
  },
});
const helper = createMachine({
  context: { asked: 0 },
  on: { ask: { actions: [assign({ asked: ({ context }) => context.asked + 1 }), sendTo(sender, { type: 'answer' })] } },
});
const customer = createMachine({ on: { buy: { actions: sendTo(peer('shipping'), { type: 'go' }) } } });
const others = ['auditor', 'eastside', 'westside', 'downtown'];
export default defineSystem({
  actors: {
    asker: { machine: asker }, helper: { machine: helper }, payments: { machine: payments },
    customer: { machine: customer, persist: true }, shipping: { machine: simple('shipping'), persist: true },
    ...Object.fromEntries(others.map((it) => [it, { machine: simple(it) }])),
  },
  families: { depot: { machine: simple('depot') } },
  eventually: ({ asker }) => asker.matches('answered') || 'nobody has replied',
});
`;

async function send(page: Page, actor: string, type: string, fields: string): Promise<void> {
  const [name, key] = actor.split('#');
  await page.click(`[data-actor="${name}"]`);
  await click(page, 'send event');
  if (key !== undefined) await page.fill('.send-event input', key);
  await page.selectOption('.send-event select', type);
  await page.fill('.send-event textarea', fields);
  await page.click('.send-event .primary');
}

async function checkLayout(t: Test, page: Page): Promise<void> {
  await page.setViewportSize({ width: 1366, height: 700 });
  await page.click('[data-actor="payments"]');
  await shows(page, '#panel-chart svg text', 'refunded');
  t.equal(await page.locator('#cluster [data-actor]').count(), 10);
  t.notMatch((await page.locator('[data-actor] text').allTextContents()).join(), /…/);
  // The live view may show the actors before it has received their first messages.
  await page.locator('.link').first().waitFor({ state: 'attached' });
  t.equal(await page.locator('.link').count(), 1, 'only asker and helper have talked');
  t.equal(await page.textContent('.chart-key'), '↻1: 1 event that changes no state');
  const overflow = `[...document.querySelectorAll('#panel-chart .chart-sheet')].map(
    (it) => [it.scrollWidth - it.clientWidth, it.scrollHeight - it.clientHeight])`;
  t.same(await page.evaluate(overflow), [[0, 0]], 'one whole chart');
}

async function checkTransitions(t: Test, page: Page): Promise<void> {
  await send(page, 'payments', 'card', '{"expired": true}');
  await shows(page, '.chart-caption .last', 'received → refunded (card [isExpired])');
  t.same(await page.locator('.arrow.taken text').allTextContents(), ['card [isExpired]']);
  await click(page, 'full view');
  await shows(page, '.chart .label.taken:not(.arrow *)', 'isExpired');
  t.equal(
    await page.locator('.chart .taken').count(),
    1,
    'nor is the line of isStolen highlighted',
  );
  await click(page, 'full view');
  await send(page, 'payments', 'reset', '{"note": "<img src=x>"}');
  await shows(page, '.contexts tr', /8950 more.*since "1970-01-01.*note "<img src=x>"/);
  await send(page, 'payments', 'card', '');
  await shows(page, '.chart-caption .last', 'card, then always [hasQuota]');
}

async function checkFamily(page: Page, total: string, starting: string): Promise<void> {
  await send(page, 'depot#<k>', 'go', '');
  await shows(page, '[data-actor="depot"] .term', total);
  await shows(page, '.badge[data-in="starting"] text', starting);
  await shows(page, '.badge[data-in="finished"] text', '1 × depot');
  await page.fill('.member-lookup input', '<k>');
  await shows(page, '.member-lookup output', 'finished');
  await page.fill('.member-lookup input', 'absent');
  await shows(page, '.member-lookup output', 'no member has this key');
}

/** Leaves one message waiting on the link. */
async function cutReliableLink(t: Test, page: Page): Promise<void> {
  const subject = await page.evaluate(`
    document.querySelector('[data-actor="customer"]').dispatchEvent(new MouseEvent('click'));
    document.querySelector('.actions .subject').textContent`);
  t.equal(subject, 'customer', 'the toolbar follows a click before the next frame');
  await page.selectOption('[data-do="link"]', 'shipping');
  await shows(page, '.why', 'Each message arrives exactly once');
  await page.locator('[data-do="restore"]').waitFor();
  t.equal(await page.locator('[data-do="loss"]').count(), 0, 'a reliable link has no loss');
  await page.click('[data-do="cut"]');
  await send(page, 'customer', 'buy', '');
  await shows(page, '.cluster .message text', 'waiting: go');
}

test('the playground fits ten actors, and repeats what the user does', inChromium, async (t) => {
  const { page, stop, save } = await serve(
    t,
    'playground app.ts --port 0 --no-open',
    /http:.*\n/,
    SOURCE,
  );
  await page.keyboard.press('n');
  await click(page, 'duplicate');
  await advance(page, 100);
  await shows(page, '.contexts tr', /helper.*asked 2/);
  await shows(page, '#checks', 'eventually: holds');
  await checkLayout(t, page);
  await page.evaluate('conclave.setSpeed(100)');
  await checkTransitions(t, page);
  await send(page, 'asker', 'fill', '{"count": 2}');
  await checkFamily(page, '3 members', '2 × depot');
  await cutReliableLink(t, page);
  await page.keyboard.press('n');
  await shows(page, '.why', 'The message waits until the link is restored.');
  t.equal(await page.locator('[data-do="drop"], [data-do="duplicate"]').count(), 0);
  await page.keyboard.press('h');
  await advance(page, 100);
  await shows(page, '[data-actor="shipping"] .term', 'finished');

  save('');
  await shows(page, '.build-error', /previous code.*app\.ts is empty/s);
  t.equal(await page.locator('.run .host').textContent(), 'simulation');
  save(SOURCE.replace('context.asked + 1', 'context.asked + 10'));
  await shows(page, '.contexts tr', /helper.*asked 20/);
  await shows(page, '[data-actor="payments"] .term', 'complete');

  // The run plays on after the drop, and the timer must fire before the duplicate arrives.
  await page.evaluate('conclave.setSpeed(0.01)');
  for (const key of ['Home', 'n', 'd']) await page.keyboard.press(key);
  await page.click('[data-actor="asker"]');
  await click(page, 'time out');
  await shows(page, '[data-actor="asker"] .term', 'gaveUp');
  await advance(page, 100);
  await shows(page, '#stuck', /stuck.*nobody has replied/);
  await stop();
});

test('the live view sends events, and shows a family and an exception', inChromium, async (t) => {
  const line = 'run app.ts --keep --http-port 0 --share-threads';
  const { page, stop } = await serve(t, line, /answered/, SOURCE);
  await checkLayout(t, page);
  await send(page, 'payments', 'card', `{"text": "${'x'.repeat(70_000)}"}`);
  await shows(page, '.send-event .problem', 'the limit is 8000');
  await click(page, 'Cancel');
  await checkTransitions(t, page);
  await cutReliableLink(t, page);
  await page.keyboard.press('h');
  await shows(page, '[data-actor="shipping"] .term', 'finished');
  await send(page, 'asker', 'fill', '{"count": 9999}');
  await checkFamily(page, '10,000 members', '9,999 × depot');
  await page.click('[data-do="isolate"]');
  await page.locator('[data-do="reconnect"]').waitFor();
  await page.click('[data-do="kill"]');
  await shows(page, '[data-actor="depot"] .term', 'down');
  await send(page, 'payments', 'fail', '');
  await shows(page, '#exception', /no <b>funds.*app\.ts:17/s);
  t.equal(await page.locator('.card.threw').getAttribute('data-actor'), 'payments');
  await stop();
});
