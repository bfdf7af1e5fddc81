import { t as file, type Test, test } from 'tap';
import { LivePage, type LivePageOptions } from '../../../src/tools/live/live-page.js';
import { scene, UNRULY } from '../../runtime/system/host-actors.js';
import { ask, BrowserLine } from './browser-line.js';

file.setTimeout(0);

/** Two actors on threads, and the page that shows them. */
async function shown(
  t: Test,
  options: Partial<LivePageOptions> = {},
  runJob = () => Promise.resolve('done'),
) {
  const stage = await scene(t, { dataDir: t.testdir() });
  const { system } = stage;
  for (const name of ['a', 'b']) await system.spawn({ name, module: UNRULY });
  const page = await LivePage.listen({ port: 0, ...options });
  t.teardown(() => page.close());
  const lives = {
    nodes: ['a', 'b'],
    kill: (name: string) => system.kill(name),
    restart: (name: string) => system.restart(name),
  };
  page.show({ title: 'two actors', system, lives, runJob });
  return { ...stage, page, address: new URL(page.address) };
}

test('live page: a client with the token sees the actors and can inject faults', async (t) => {
  const { address, system } = await shown(t, { allowFaults: true });
  const line = await BrowserLine.join(address);
  const hello = await line.until(({ received }) => received.find((it) => it.type === 'hello'));
  t.match(hello, { title: 'two actors', refusal: null, header: { host: 'threads', seed: '1' } });
  const stateOf = (actor: string) => {
    return line.until(({ events }) =>
      events.find((it) => it.type === 'state' && it.actor === actor),
    );
  };
  t.match(await stateOf('a'), { machine: 'unruly', value: 'up', incarnation: 1 });
  t.match(await stateOf('b'), { machine: 'unruly' });

  t.match(await line.do(1, { type: 'kill', actor: 'a' }), { isError: false });
  await line.until(({ events }) => events.find((it) => it.type === 'exit' && it.actor === 'a'));
  t.match(await line.do(2, { type: 'restart', actor: 'a' }), { isError: false });
  t.equal(system.incarnationOf('a'), 2);
  t.match(await line.do(3, { type: 'cut', from: 'a', to: '*' }), { isError: false });
  t.notOk(system.network.isUp('a', 'b'));
  t.ok(system.network.isUp('b', 'a'));
  t.match(await line.do(4, { type: 'slow', from: 'b', to: 'a', micros: 1000 }), { isError: false });
  t.match(system.network.link('b', 'a'), { delay: { kind: 'constant', micros: 1000 } });

  const later = await BrowserLine.join(address);
  const cut = await later.until(({ events }) => events.find((it) => it.type === 'fault'));
  t.match(cut, { fault: 'cut', detail: { from: 'a' } }, 'a client that connects later is notified');
  await later.until(({ events }) => events.find((it) => it.type === 'state' && it.actor === 'b'));
  t.match(await line.do(5, { type: 'heal' }), { isError: false });
  t.ok(system.network.isUp('a', 'b'));
  const request = { type: 'send', actor: 'a', key: '', event: 'go', fields: '' };
  t.match(await line.do(60, { type: 'ask', request }), { isError: true, text: /does not accept/ });
  t.match(await line.do(6, { type: 'kill', actor: 'watcher' }), {
    isError: true,
    text: /no actor/,
  });
  t.match(await line.do(7, { type: 'jump', actor: 'a', micros: 1 }), { isError: true });
  t.match(await line.do(8, { type: 'command', line: 'PING' }), {
    text: /does not accept commands/,
  });
});

test('live page: it is read-only unless faults are allowed', async (t) => {
  const { address, system } = await shown(t);
  const line = await BrowserLine.join(address);
  const hello = await line.until(({ received }) => received.find((it) => it.type === 'hello'));
  t.match(hello, { refusal: /--allow-faults/ });
  const deeds = [
    { type: 'kill', actor: 'a' },
    { type: 'command', line: 'FLUSHALL' },
    { type: 'ask', request: { type: 'leave', gids: [1] } },
  ];
  for (const [id, deed] of deeds.entries()) {
    t.match(await line.do(id, deed), { isError: true, text: /--allow-faults/ });
  }
  t.equal(system.incarnationOf('a'), 1);
  t.match(await ask(address, '/'), { status: 200 });
});

test('live page: a reply goes to its requester, not to a later client with the same number', async (t) => {
  let [begin, end] = [(): void => {}, (_: string): void => {}];
  const begun = new Promise<void>((resolve) => {
    begin = resolve;
  });
  const job = new Promise<string>((resolve) => {
    end = resolve;
  });
  let died = (): void => {};
  const death = new Promise<void>((resolve) => {
    died = resolve;
  });
  const { address, page } = await shown(t, { allowFaults: true, onFailure: died }, () => {
    begin();
    return job;
  });
  const first = await BrowserLine.join(address);
  first.say({ type: 'do', id: 1, deed: { type: 'ask', request: { type: 'job' } } });
  await begun;
  await page.kill();
  await death;
  let second: BrowserLine | undefined;
  while (second === undefined) second = await BrowserLine.join(address).catch(() => undefined);
  end('the job of another');
  t.match(await second.do(2, { type: 'heal' }), { isError: false });
  t.same(
    second.received.flatMap((it) => (it.type === 'answer' ? it.id : [])),
    [2],
  );
});
