import { once } from 'node:events';
import { t as file, test } from 'tap';
import { ActorSystem, startReplicated } from '../../../src/entry/lazy.js';

file.setTimeout(0);

const module = new URL('../../fixtures/crashing-actor.js', import.meta.url);
const cause = { name: 'RangeError', stack: /mistakeOfTheUser.*crashing-actor/ };

test("request: an actor's crash is the cause of the error, with the user's stack", async (t) => {
  const system = await ActorSystem.start();
  t.teardown(() => system.close());
  const me = system.endpoint('me');
  const request = (to: string, timeoutMs: number) => {
    return me
      .request({ to, kind: 'custom', payload: new Uint8Array(), timeoutMs })
      .catch((it) => it);
  };
  for (const restart of ['onFailure', 'never'] as const) {
    await system.spawn({ name: restart, module, supervision: { restart } });
    const error = await request(restart, 3_600_000);
    t.match(error, { code: 'TIMEOUT', message: /crashed: the total is negative/ });
    t.match(error.cause, cause, restart);
  }
  t.match((await request('never', 1)).cause, cause, 'also for a request after the crash');
});

test("submit: a replica's crash is the cause of the timeout", async (t) => {
  const apply = `apply() { setImmediate(() => { throw Error('broken'); }); }`;
  const code = `export default { ${apply}, restore() {}, snapshot() {} }`;
  const stateMachine = `data:text/javascript,${encodeURIComponent(code)}`;
  const crashed = new AbortController();
  const machine = await startReplicated({
    memory: true,
    stateMachine,
    replicas: 1,
    onEvent: ({ type }) => type === 'exited' && crashed.abort(),
  });
  t.teardown(() => machine.close());
  const hasCrashed = once(crashed.signal, 'abort');
  machine.submit(1).catch(() => {});
  await hasCrashed;
  const error = await machine.submit(1, { timeoutMs: 1 }).catch((it) => it);
  t.match((error as Error).cause, { message: 'broken' });
});

test('request: a plain action that runs is the cause; ports can read unixMs()', async (t) => {
  const system = await ActorSystem.start();
  t.teardown(() => system.close());
  const plain = new URL('../../fixtures/plain-action-actor.js', import.meta.url);
  await system.spawn({ name: 'plain', module: plain, input: Date.now() });
  const error = await system
    .endpoint('me')
    .request({ to: 'plain', kind: 'custom', payload: new Uint8Array(), timeoutMs: 3_600_000 })
    .catch((it) => it);
  t.match(error.cause, { message: /'touchDisk'; only reducers, assign and emit/ });
});
