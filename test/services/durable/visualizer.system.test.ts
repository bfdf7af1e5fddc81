import { t as file } from 'tap';
import { createMachine, fromPromise, raise } from 'xstate';
import { startDurable } from '../../../src/entry/durable.js';
import type { ToPage } from '../../../src/tools/viz/live/protocol.js';
import { repeatTest, test } from '../../repeats.js';
import { ask, BrowserLine } from '../../tools/live/browser-line.js';
import { inChromium, openBrowser, openPage } from '../../tools/viz/chromium.js';
import { until } from '../../until.js';
import { fail, type Untyped, untyped } from './fixtures.js';
import { order } from './machines.js';

file.setTimeout(0);

const MARKUP = '<img src=x onerror=alert(1)>';
const database = new URL('postgres://user:secret@db');
const marked = createMachine({
  context: { database, note: MARKUP, sizes: new Map([['big', 10n]]) },
  initial: 'outer',
  states: { outer: { initial: MARKUP, states: { [MARKUP]: {} } } },
});

test('visualizer: shows the counts, and follows an instance', inChromium, async (t) => {
  const durable = await startDurable({
    memory: true,
    replicas: 1,
    machines: { order, marked },
    constants: { database },
    visualize: true,
  });
  t.teardown(() => durable.close());
  const input = { cents: 1999 };
  for (const id of ['a', 'b', 'c']) await durable.create('order', id, { input });
  await durable.get('order', 'c').send({ type: 'cancel' });
  await durable.create('marked', MARKUP);
  const page = await openPage(t, await openBrowser(t), durable.visualizerAddress);
  const shown = async (selector: string, hasText: string | RegExp): Promise<void> => {
    await page.locator(selector, { hasText }).waitFor();
    t.pass(`${selector} shows ${hasText}`);
  };
  await shown('[data-state="unpaid"] .instances', /^2$/);
  await shown('[data-state="cancelled"] .instances', /^1$/);

  await page.click('[data-state="unpaid"]');
  await page.locator('[data-id="c"]').waitFor({ state: 'detached' });
  await page.click('[data-id="b"]');
  await shown('.durable-details pre', '"cents": 1999');
  await shown('.durable-timers', /after timeout in \S*unpaid.*in (29|30) d/);
  await durable.get('order', 'b').send({ type: 'pay' });
  await shown('.durable-details pre', '"receipt": "paid 1999"');
  await shown('.durable-timers', 'None');
  await shown('[data-state="paid"].active .instances', /^1$/);

  await page.getByLabel('Instance id').fill('missing');
  await page.keyboard.press('Enter');
  await shown('.empty', 'order/missing does not exist');

  await page.getByRole('button', { name: 'marked', exact: true }).click();
  await shown('[data-state="outer"] .instances', /^1$/);
  await shown('.durable-chart .title', MARKUP);
  await page.locator('.durable-list button', { hasText: MARKUP }).click();
  await shown('.durable-details pre', /"\[constant database\]".*<img src=x.*"10n"/s);
  t.equal(await page.locator('img').count(), 0, "the user's text is not parsed as HTML");
  await page.close();
});

test('failed instances appear in count, list and the visualizer', inChromium, async (t) => {
  const src = fromPromise(async ({ input }) => {
    if (input === 'bad') throw new Error('smtp down');
    await new Promise(() => {});
  });
  const mail = createMachine({
    context: ({ input }) => ({ to: input }),
    initial: 'sending',
    on: {
      soon: { actions: raise({ type: 'bug' }, { delay: 0 }) },
      bug: { actions: () => JSON.parse('') },
    },
    states: { sending: { invoke: { src, input: ({ context }) => context['to'] } } },
  });
  const codes: string[] = [];
  const durable = await startDurable({
    memory: true,
    replicas: 1,
    machines: { mail },
    maxAttempts: 1,
    visualize: true,
    onError: ({ code }) => codes.push(code),
  });
  t.teardown(() => durable.close({ drainMs: 0 }));
  for (const id of ['slow', 'bad']) await durable.create('mail', id, { input: id });
  await durable.get('mail', 'bad').waitFor(({ status }) => status === 'error');
  t.same(await durable.count('mail'), {
    total: 2,
    failed: 1,
    suspended: 0,
    retrying: 0,
    retryingPromise: 0,
    waiting: 0,
    states: { sending: 1 },
  });
  const idsOf = async (options: { state?: 'sending'; failed?: boolean; suspended?: boolean }) => {
    const ids: string[] = [];
    for await (const { id } of durable.list('mail', options)) ids.push(id);
    return ids.sort();
  };
  t.same(await idsOf({}), ['bad', 'slow']);
  t.same(await idsOf({ state: 'sending' }), ['slow']);
  t.same(await idsOf({ failed: true }), ['bad']);
  t.same(await idsOf({ failed: true, state: 'sending' }), ['bad']);
  t.same(codes, ['INSTANCE_FAILED']);

  const page = await openPage(t, await openBrowser(t), durable.visualizerAddress);
  await page.getByRole('button', { name: '1 failed', exact: true }).click();
  await page.locator('[data-id="slow"]').waitFor({ state: 'detached' });
  await page.locator('[data-id="bad"]', { hasText: 'failed in sending' }).click();
  await page.locator('.durable-summary', { hasText: 'failed in sending: smtp down' }).waitFor();

  await durable.get('mail', 'slow').send({ type: 'soon' });
  const mark = page.locator('[data-state="sending"] .suspension', { hasText: /JSON.*1 suspended/ });
  const row = page.locator('[data-id="slow"]', { hasText: /suspended in sending.*JSON/ });
  await page.getByRole('button', { name: 'All states', exact: true }).click();
  await row.waitFor();
  await page.locator('[data-id="bad"]', { hasText: 'smtp down' }).waitFor();
  await mark.click();
  await page.locator('[data-id="bad"]').waitFor({ state: 'detached' });
  t.equal(await row.count(), 1, 'the list of a state includes its suspended instances');
  await page.getByRole('button', { name: '1 suspended', exact: true }).click();
  await page.locator('[data-id="slow"]').click();
  await page.locator('.durable-summary', { hasText: /is suspended in sending: .*JSON/ }).waitFor();
  t.same(await durable.count('mail'), {
    total: 2,
    failed: 1,
    suspended: 1,
    retrying: 0,
    retryingPromise: 0,
    waiting: 0,
    states: { sending: 0 },
  });
  t.same(await idsOf({ suspended: true }), ['slow']);
  await durable.get('mail', 'slow').skip();
  await mark.waitFor({ state: 'detached' });
  await page.close();
});

test(
  'visualizer: selecting a step highlights the transitions that it took',
  inChromium,
  async (t) => {
    const review = createMachine(
      {
        initial: 'open',
        on: { reset: '.open' },
        states: {
          open: {
            on: {
              submit: [
                { guard: 'isLarge', target: 'held' },
                { guard: 'isNew', target: 'held' },
              ],
            },
          },
          held: { entry: raise({ type: 'reject' }), on: { reject: 'closed' } },
          closed: {
            on: {
              bug: {
                target: 'open',
                actions: () => {
                  throw new Error(MARKUP);
                },
              },
            },
          },
        },
      },
      { guards: { isLarge: () => false, isNew: () => true } },
    );
    const durable = await startDurable({
      machines: { review },
      history: true,
      visualize: true,
      memory: true,
      replicas: 1,
    });
    t.teardown(() => durable.close());
    const ref = await durable.create('review', 'a');
    await ref.send({ type: 'submit', note: MARKUP });
    await t.rejects(ref.send({ type: 'bug' }));
    const page = await openPage(t, await openBrowser(t), durable.visualizerAddress);
    const row = (hasText: string) => page.locator('.durable-steps button', { hasText });
    const taken = async () => (await page.locator('.taken .label').allTextContents()).sort();
    await page.locator('[data-state="open"]').waitFor();
    await page.click('[data-id="a"]');
    await row('open → closed').click();
    await ref.send({ type: 'reset' });
    await row('reset').waitFor();
    t.same(await taken(), ['reject', 'submit [isNew]']);
    t.equal(await page.locator('[data-state="closed"].active').count(), 1);
    t.match(await page.textContent('.durable-step pre'), MARKUP);
    await page.keyboard.press('ArrowUp');
    t.same([await taken(), await page.textContent('.durable-step .failed')], [[], MARKUP]);
    await page.keyboard.press('ArrowUp');
    t.same(await taken(), ['reset']);
    await row('reset').click();
    t.same(await taken(), []);
    await page.close();
  },
);

repeatTest('a retried promise appears in count, list and the visualizer', inChromium, async (t) => {
  const charge = fromPromise(async ({ input }) => {
    if (input === 'bad') throw new Error(MARKUP);
    await new Promise(() => {});
  });
  const invoke = { src: 'charge', input: ({ context }: Untyped) => context.id };
  const m = untyped.createMachine(
    {
      context: ({ input }: Untyped) => ({ id: input }),
      initial: 'paying',
      states: { paying: { invoke } },
    },
    { actors: { charge } },
  );
  const retries = { charge: { backoff: (attempt: number) => (attempt < 2 ? 0 : 3_600_000) } };
  const durable = await startDurable({
    memory: true,
    machines: { m },
    retries,
    replicas: 1,
    visualize: true,
  });
  t.teardown(() => durable.close({ drainMs: 0 }));
  for (const id of ['slow', 'bad']) await durable.create('m', id, { input: id });
  const page = await openPage(t, await openBrowser(t), durable.visualizerAddress);
  await page.locator('[data-id="slow"]').waitFor();
  await page.getByRole('button', { name: '1 retrying a promise', exact: true }).click();
  await page.locator('[data-id="slow"]').waitFor({ state: 'detached' });
  const hasText = `attempt 2 of 'charge' failed: ${MARKUP}`;
  await page.locator('[data-id="bad"]', { hasText }).click();
  await page.locator('.durable-retries', { hasText }).waitFor();
  await page.close();
  t.match(await durable.count('m'), { retrying: 0, retryingPromise: 1, states: { paying: 2 } });
  const ids: string[] = [];
  for await (const { id } of durable.list('m', { retryingPromise: true })) ids.push(id);
  t.same(ids, ['bad']);
});

repeatTest('visualizer: pages show each instance once, with its times', inChromium, async (t) => {
  const after = { 0: { guard: ({ context }: Untyped) => context.isBad && fail() } };
  const m = untyped.createMachine({
    context: ({ input }: Untyped) => ({ isBad: input }),
    initial: 'open',
    states: { open: { after } },
  });
  const options = { replicas: 1, maxAttempts: 1, memory: true, visualize: true, onError: () => {} };
  await using durable = await startDurable({ machines: { m }, ...options });
  const ids = Array.from({ length: 120 }, (_, at) => String(at));
  await Promise.all(ids.map((id, at) => durable.create('m', id, { input: at % 2 })));
  await until(async () => (await durable.count('m')).suspended === 60);
  const page = await openPage(t, await openBrowser(t), durable.visualizerAddress);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const idsAt = async (hasText: string): Promise<string[]> => {
    await page.locator('.durable-pager', { hasText }).waitFor();
    return page.locator('.durable-list b').allTextContents();
  };
  const selectState = () => page.click('[data-state="open"]');
  for (const showFirstPage of [() => {}, selectState]) {
    await showFirstPage();
    const first = await idsAt('1–50 of 120');
    await press('Next');
    const second = await idsAt('51–100 of 120');
    await press('Next');
    const all = [...first, ...second, ...(await idsAt('101–120 of 120'))];
    t.same(all.toSorted(), ids.toSorted());
    t.same(all.slice(0, 60).filter((id) => Number(id) % 2).length, 60, 'suspended ones are first');
    t.ok(await page.getByRole('button', { name: 'Next' }).isDisabled());
    await press('Previous');
    t.same(await idsAt('51–100 of 120'), second);
  }
  const time = /\d{4}-\d\d-\d\d \d\d:\d\d:\d\d/.source;
  t.match(await page.textContent('.durable-times'), RegExp(`^created ${time}updated ${time}$`));
  await press('60 suspended');
  await idsAt('1–50 of 60');
  await press('Next');
  t.equal((await idsAt('51–60 of 60')).length, 10);
  await page.close();
});

repeatTest('visualizer: the history names an actor as the chart does', inChromium, async (t) => {
  const order = createMachine(
    {
      initial: 'paying',
      states: { paying: { invoke: { src: 'charge', onDone: 'paid' } }, paid: { type: 'final' } },
    },
    { actors: { charge: fromPromise(async () => {}) } },
  );
  const durable = await startDurable({
    machines: { order },
    history: true,
    visualize: true,
    memory: true,
  });
  t.teardown(() => durable.close());
  await (await durable.create('order', 'a')).result();
  const page = await openPage(t, await openBrowser(t), durable.visualizerAddress);
  await page.click('[data-id="a"]');
  t.equal(await page.textContent('.durable-steps b'), 'done: charge');
  await page.close();
});

test('visualizer: needs the token, only reads, and closes with the store', async (t) => {
  const durable = await startDurable({ machines: { order }, visualize: { port: 0 }, memory: true });
  t.teardown(() => durable.close());
  const address = new URL(durable.visualizerAddress as string);
  t.equal(address.hostname, '127.0.0.1');
  t.match((await ask(address, '/')).text, "default-src 'none'");
  t.match(await ask(address, '/', { headers: { host: 'example.test' } }), { status: 403 });
  await t.rejects(new BrowserLine(address, { origin: 'http://example.test' }).opened());

  const request = (line: string) => ({ type: 'do', id: 1, deed: { type: 'command', line } });
  const unauthenticated = new BrowserLine(address);
  await unauthenticated.opened();
  unauthenticated.say(request('{"type":"machines"}'));
  t.same([await unauthenticated.closed, unauthenticated.received], [4401, []]);

  const browser = new BrowserLine(address);
  await browser.opened();
  browser.say({ type: 'token', token: address.hash.split('=')[1] });
  const answerTo = (message: object): Promise<ToPage> => {
    browser.say(message);
    return new Promise((resolve) => {
      browser.socket.once('message', (data) => resolve(JSON.parse(String(data))));
    });
  };
  const malformed = ['', 'null', '{"type":"count","machine":"constructor"}'];
  for (const cursor of [7, 'x']) {
    malformed.push(JSON.stringify({ type: 'list', machine: 'order', state: '', cursor }));
  }
  await durable.create('order', 'a', { input: { cents: 1 } });
  for (const line of [...malformed, '{"type":"delete","machine":"order","id":"a"}']) {
    t.match(await answerTo(request(line)), { isError: true }, `refuses '${line}'`);
  }
  t.match(await answerTo(request('{"type":"machines"}')), { isError: false, text: '["order"]' });

  const machines = { order };
  const taken = { port: Number(address.port) };
  await t.rejects(startDurable({ machines, visualize: taken, memory: true }), { code: 'LISTEN' });
  for (const visualize of [8080, 'yes', null, { port: -1 }, { port: '80' }]) {
    await t.rejects(startDurable({ machines, visualize: visualize as never, memory: true }), {
      code: 'USAGE',
    });
  }
  await durable.close();
  await browser.closed;
});
