import { test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import { askPlace } from '../../../src/runtime/gateway/questions.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { ECHO, HERE, pairOf, serverOf } from './pair.js';

test('gateway: a remote actor is addressed by name, like a local one', async (t) => {
  const { a, b } = await pairOf(t);
  await b.system.spawn({ name: 'echo', module: ECHO });
  const me = a.system.endpoint('me');
  for (const sizeBytes of [0, 5, 20_000, 1_000_000]) {
    const payload = new Uint8Array(sizeBytes).fill(sizeBytes % 251);
    const reply = await me.request({ to: 'echo@b', kind: 'custom', payload });
    t.match(reply, { from: 'echo@b', to: 'me', rpc: 'reply' });
    t.equal(Buffer.compare(reply.payload, payload), 0, `${sizeBytes} bytes`);
  }

  // Names that both servers have stay apart, and order is kept.
  const namesake = b.system.endpoint('me');
  const got: Envelope[] = [];
  const all = new Promise<void>((resolve) => {
    namesake.onMessage = (message) => {
      got.push({ ...message, payload: message.payload.slice() });
      if (got.length === 5_000) resolve();
    };
  });
  for (let n = 0; n < 5_000; n++) {
    me.send({ to: 'me@b', kind: 'custom', payload: Uint8Array.of(n, n >> 8) });
  }
  await all;
  t.ok(got.every(({ from, to }) => from === 'me@a' && to === 'me'));
  t.ok(
    got.every(({ payload }, n) => payload[0] === n % 256 && payload[1] === n >> 8),
    'in order',
  );

  const here = await b.system.endpoint('you').request({
    to: 'echo@b',
    kind: 'custom',
    payload: Uint8Array.of(1),
  });
  t.equal(here.from, 'echo', 'the whole address works at home, too');
});

test('gateway: a non-member can send a request, and gets a reply or a refusal', async (t) => {
  const { system } = await serverOf(t, 'a', { listen: HERE });
  const transport = new SocketTransport(undefined);
  const place = { host: '127.0.0.1', port: system.servers.port };
  const ask = (question: object) => askPlace(transport, place, question, 10_000);
  await t.rejects(ask({ n: 1 }), { code: 'REFUSED', message: /still starting/ });
  system.servers.answerer = async ({ n }) => ({ twice: 2 * Number(n) });
  t.same(await ask({ n: 21 }), { twice: 42 });
  t.equal((await system.servers.stats()).strangerCount, 0);
  await system.close();
  await t.rejects(ask({}), { code: 'UNREACHABLE' }, 'connection refused any more');
});

test('gateway: a network fault that names a full address can be healed', async (t) => {
  const { a, b } = await pairOf(t);
  const { network } = a.system;
  const me = a.system.endpoint('me');
  const faults = {
    cut: (to: string) => network.cut('me', to),
    disconnect: (to: string) => network.disconnect(to),
    partition: (to: string) => network.partition([['me'], [to]]),
  };
  for (const [name, inject] of Object.entries(faults)) {
    for (const [server, { system }] of Object.entries({ a, b })) {
      const to = `${name}@${server}`;
      const received = new Promise<number | undefined>((resolve) => {
        system.endpoint(name).onMessage = ({ payload }) => resolve(payload[0]);
      });
      inject(to);
      t.notOk(network.isUp('me', to));
      me.send({ to, kind: 'custom', payload: Uint8Array.of(1) });
      network.heal();
      me.send({ to, kind: 'custom', payload: Uint8Array.of(2) });
      t.equal(await received, 2, `${to} receives only the message after heal`);
    }
  }
});
