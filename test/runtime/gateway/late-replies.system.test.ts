/** A reply to a request from before a restart must not answer a request from after it. */
import { t as file, test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import type { ActorSystem, Endpoint } from '../../../src/index.js';
import { pairOf, serverOf } from './pair.js';

file.setTimeout(0);

const PROXY = new URL('../../fixtures/proxy-actor.js', import.meta.url);
const [OLD, NEW] = [Uint8Array.of(10), Uint8Array.of(20)];
const kind = 'custom';
const to = 'slow@a';

function nextMessage(endpoint: Endpoint): Promise<Envelope> {
  return new Promise((resolve) => {
    endpoint.onMessage = (it) => resolve({ ...it, payload: Uint8Array.from(it.payload) });
  });
}

/** Each kind of requester asks `slow@a` once, and resolves with the first byte of its reply. */
const REQUESTERS: Record<string, (system: ActorSystem, payload: Uint8Array) => Promise<unknown>> = {
  'request()': async (system, payload) => {
    const reply = await system.endpoint('me').request({ to, kind, payload, timeoutMs: 60_000 });
    return reply.payload[0];
  },
  'send() with its own number': async (system, payload) => {
    const me = system.endpoint('me');
    me.send({ to, kind, payload, rpc: 'request', correlation: 1 });
    const reply = await nextMessage(me);
    return reply.correlation === 1 && reply.payload[0];
  },
  'an actor': async (system, payload) => {
    await system.spawn({ name: 'proxy', module: PROXY, input: { server: to, client: 'me' } });
    const me = system.endpoint('me');
    me.send({ to: 'proxy', kind, payload });
    const [answer, correlation] = (await nextMessage(me)).payload;
    return correlation === 1 && answer;
  },
};

for (const [name, ask] of Object.entries(REQUESTERS)) {
  test(`late replies: ${name} gets no reply to the server's previous process`, async (t) => {
    const { a, b } = await pairOf(t);
    const slow = a.system.endpoint('slow');
    ask(b.system, OLD).catch(() => {});
    const old = await nextMessage(slow);
    await b.system.close();

    const next = await serverOf(t, 'b', { peers: { a: a.place } });
    a.system.servers.add('b', next.place);
    await Promise.all([a.system.servers.connected('b'), next.system.servers.connected('a')]);
    const answer = ask(next.system, NEW);
    for (const request of [old, await nextMessage(slow)]) slow.reply(request, request);
    t.equal(await answer, NEW[0]);
  });
}

test('late replies: an actor gets no reply to its previous incarnation', async (t) => {
  const { system } = await serverOf(t, 'a');
  const [slow, me] = [system.endpoint('slow'), system.endpoint('me')];
  await system.spawn({ name: 'proxy', module: PROXY, input: { server: 'slow', client: 'me' } });
  me.send({ to: 'proxy', kind, payload: OLD });
  const old = await nextMessage(slow);
  await system.restart('proxy');
  me.send({ to: 'proxy', kind, payload: NEW });
  for (const request of [old, await nextMessage(slow)]) slow.reply(request, request);
  t.same([...(await nextMessage(me)).payload], [NEW[0], 1]);
});
