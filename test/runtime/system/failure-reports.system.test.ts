import { t as file, type Test, test } from 'tap';
import { ActorSystem, type Endpoint, type SystemEvent } from '../../../src/entry/lazy.js';
import { until } from '../../until.js';
import { pairOf } from '../gateway/pair.js';
import { scene } from './host-actors.js';

file.setTimeout(0);

const module = new URL('../../fixtures/careless-actor.js', import.meta.url);
const supervision = { restart: 'never' } as const;

function send(me: Endpoint, to: string, handler: string): void {
  me.send({ to, kind: 'custom', payload: Buffer.from(handler) });
}

function ask(me: Endpoint, to: string, handler: string): Promise<unknown> {
  send(me, to, handler);
  return new Promise((resolve) => {
    me.onMessage = resolve;
  });
}

function warningsIn(events: readonly SystemEvent[]) {
  return events.flatMap((it) => (it.type === 'log' && it.level === 'warn' ? [it] : []));
}

function captureErrors(t: Test): string[] {
  const printed: string[] = [];
  t.capture(console, 'error', (text: string) => void printed.push(text));
  return printed;
}

async function withoutListener(t: Test) {
  const system = await ActorSystem.start({ memory: true });
  t.teardown(() => system.close());
  return { system, me: system.endpoint('me'), printed: captureErrors(t) };
}

test('crash: each kind is printed once, with its line', async (t) => {
  const { system, me, printed } = await withoutListener(t);
  const line = /a mistake\n.*careless-actor.[jt]s:\d+/;
  const kinds = {
    throws: line,
    rejects: line,
    throwsInCallback: line,
    throwsText: /only text/,
    exits: /code: 3/,
    unknown: /no handler for the effect 'unknown'/,
  };
  for (const [name, reason] of Object.entries(kinds)) {
    await system.spawn({ name, module, supervision });
    send(me, name, name);
    await until(() => printed.length > 0);
    t.match(printed[0], new RegExp(`actor '${name}' crashed, and will not restart`));
    t.match(printed.splice(0), [reason]);
  }
});

test('crash: a thread is printed once, and so is a restart that cannot boot', async (t) => {
  const { system, me, printed } = await withoutListener(t);
  const specs = [
    { name: 'a', module, input: 2 },
    { name: 'b', module },
  ];
  await system.spawnTogether(specs, { supervision: { restartsMax: 1 } });
  send(me, 'b', 'throws');
  await until(() => printed.length > 1);
  t.match(printed, [/'a', 'b' crashed in 'b', and restarts in 50 ms/, /in 'a', and will not/]);
});

test('crash: nothing is printed if the application receives the error', async (t) => {
  const { system, me, printed } = await withoutListener(t);
  await t.rejects(system.spawn({ name: 'a', module, input: 1 }));
  await system.spawn({ name: 'b', module, input: 2, supervision });
  send(me, 'b', 'throws');
  t.equal((await system.exited('b')).cause, 'failed');
  await t.rejects(system.restart('b'));
  await system.close();
  const listening = await scene(t);
  await listening.system.spawn({ name: 'c', module, supervision });
  send(listening.watcher, 'c', 'throws');
  await listening.event('exited');
  await listening.system.close();
  t.same(printed, []);
});

test('overflows and late calls are printed, and ordinary log lines are not', async (t) => {
  const { system, me, printed } = await withoutListener(t);
  await system.spawnTogether(['a', 'sink'].map((name) => ({ name, module })));
  for (const handler of ['harmless', 'sends', 'floods']) await ask(me, 'a', handler);
  await system.close();
  t.match(printed, [
    /actor 'a': the handler 'sends'/,
    /dropped a message from 'a' to 'sink': the mailbox is full/,
    /dropped 463 more messages/,
  ]);
});

test("overflow: the sender's server reports a message that is too large", async (t) => {
  const events: SystemEvent[] = [];
  const { a } = await pairOf(t, { onEvent: (event) => events.push(event) });
  a.system.endpoint('me').send({ to: 'x@b', kind: 'custom', payload: new Uint8Array(2 ** 26) });
  await until(() => warningsIn(events).length > 0);
  const fields = { limit: 'size', count: 1, from: 'me', to: 'x@b' };
  t.has(warningsIn(events), [{ event: 'messages_dropped', actor: '@b', fields }]);
});

test('late call: it takes effect, and warns once with the handler and the line', async (t) => {
  const { system, watcher, events } = await scene(t);
  const names = ['sends', 'writes', 'setsTimer', 'chains', 'defers', 'guarded', 'cleansUp'];
  await system.spawnTogether(names.map((name) => ({ name, module })));
  await ask(watcher, 'sends', 'harmless');
  for (const name of [...names, ...names]) await ask(watcher, name, name);
  await system.close();
  const warnings = warningsIn(events).map(({ message }) => message);
  t.match(warnings, [
    /^the handler 'sends' called router.send/,
    /^the handler 'writes' called storage.write/,
    /^the handler 'setsTimer' called timers.set/,
    /^a callback, probably of the handler 'chains', called router.send/,
    /^a callback called router.send/,
  ]);
  for (const warning of warnings) t.match(warning.split('\n')[1], /careless-actor.[jt]s:\d+/);
});

test('buffers: an actor and an endpoint may reuse a message as soon as it is sent', async (t) => {
  const { system, watcher } = await scene(t);
  await system.spawn({ name: 'a', module });
  const received: number[] = [];
  watcher.onMessage = ({ payload }) => received.push(...payload);
  const payload = Buffer.from('reuses');
  watcher.send({ to: 'a', kind: 'custom', payload });
  watcher.request({ to: 'a', kind: 'custom', payload }).catch(() => {});
  payload.fill(0);
  await until(() => received.length === 6);
  t.same(received.sort(), [1, 1, 1, 2, 2, 2]);
});
