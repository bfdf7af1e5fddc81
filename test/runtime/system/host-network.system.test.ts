import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file } from 'tap';
import { decode, encode } from '../../../actors/codec/positional.js';
import { PLAIN_LINK } from '../../../src/runtime/router/link-settings.js';
import { repeatTest, test } from '../../repeats.js';
import { rejection, type Scene, scene, UNRULY } from './host-actors.js';

file.setTimeout(0);

interface Pair extends Scene {
  /** Resolves with the next messages to the watcher, also those that came before the call. */
  received(count: number): Promise<unknown[]>;
}

async function pair(t: Parameters<typeof scene>[0], together = false): Promise<Pair> {
  const stage = await scene(t);
  const got: unknown[] = [];
  let look = (): void => {};
  stage.watcher.onMessage = ({ payload }) => {
    got.push(decode(payload));
    look();
  };
  const specs = ['a', 'b'].map((name) => ({ name, module: UNRULY }));
  if (together) await stage.system.spawnTogether(specs);
  else for (const spec of specs) await stage.system.spawn(spec);
  const received = (count: number): Promise<unknown[]> => {
    return new Promise((resolve) => {
      look = () => {
        if (got.length < count) return;
        look = () => {};
        resolve(got.splice(0, count));
      };
      look();
    });
  };
  return { ...stage, received };
}

const INSTANT = { kind: 'custom', timeoutMs: 100 } as const;

test('host: cuts and partitions block only the intended links and directions', async (t) => {
  const { system, watcher, ask } = await pair(t);
  const { network } = system;
  const request = { ...INSTANT, payload: encode(['ping']) };
  network.cut('watcher', 'a');
  t.match(await rejection(watcher.request({ to: 'a', ...request })), { code: 'TIMEOUT' });
  t.match(network.counters('watcher', 'a'), { sent: 1, dropped: 1, delivered: 0 });
  network.mend('watcher', 'a');
  network.cut('a', 'watcher');
  t.match(await rejection(watcher.request({ to: 'a', ...request })), { code: 'TIMEOUT' });
  // On a busy machine the time is out before the answer is on its way.
  while (network.counters('a', 'watcher').sent < 1) await ask('b', 'ping');
  t.match(network.counters('watcher', 'a'), { sent: 2, dropped: 1, delivered: 1 });
  t.match(network.counters('a', 'watcher'), { sent: 1, sentReplies: 1, dropped: 1 });
  network.partition([['watcher', 'a'], ['b']]);
  t.same(await ask('a', 'ping'), ['a', 1], 'within its group');
  t.match(await rejection(watcher.request({ to: 'b', ...request })), { code: 'TIMEOUT' });
  network.heal();
  t.same(await ask('b', 'ping'), ['b', 1]);
});

test('host: a message in flight survives a kill of its sender, but not a cut link', async (t) => {
  const { system, ask, received } = await pair(t);
  const delay = { kind: 'constant', micros: 1_000_000 } as const;
  system.network.setLink('a', 'b', { delay });
  await ask('a', 'forward', 'b', 3);
  const got = received(3);
  await system.kill('a');
  t.equal(system.network.counters('a', 'b').delivered, 0, 'still on the wire');
  t.same(await got, [
    ['b', 0],
    ['b', 1],
    ['b', 2],
  ]);
  await system.restart('a');
  const link = () => system.network.counters('a', 'b');
  // On a busy machine they arrive before the cut: then once more.
  while (link().refused < 2) {
    system.network.mend('a', 'b');
    await ask('a', 'forward', 'b', 2);
    system.network.cut('a', 'b');
    while (link().delivered + link().refused < link().sent) await ask('b', 'ping');
  }
  t.equal(link().dropped, 0, 'refused where they arrive');
});

for (const together of [false, true]) {
  const where = together ? 'one thread' : 'two threads';
  test(`host: loss, duplication, delay and bandwidth, between actors of ${where}`, async (t) => {
    const { system, ask, received } = await pair(t, together);
    const { network } = system;
    network.setLink('a', 'b', { dropPpm: 300_000, duplicatePpm: 300_000 });
    await ask('a', 'forward', 'b', 1_000);
    const { sent, dropped, duplicated } = network.counters('a', 'b');
    t.equal(sent, 1_000);
    t.ok(dropped > 200 && dropped < 400, `${dropped} lost`);
    t.ok(duplicated > 120 && duplicated < 320, `${duplicated} twice`);
    await received(sent - dropped + duplicated);
    t.equal(network.counters('a', 'b').delivered, sent - dropped + duplicated);

    const delay = { kind: 'constant', micros: 40_000 } as const;
    network.setLink('a', 'b', { ...PLAIN_LINK, delay });
    let started = system.now();
    await ask('a', 'forward', 'b', 1);
    await received(1);
    t.ok(system.now() - started >= 40_000, 'a delay');
    network.setLink('a', 'b', { ...PLAIN_LINK, bytesPerSecond: 1_000 });
    started = system.now();
    await ask('a', 'forward', 'b', 4);
    await received(4);
    t.ok(system.now() - started >= 50_000, 'at least 50 bytes at 1000 bytes/s');
  });
}

test("host: the labs' network reports lost messages to endpoints and actors", async (t) => {
  const { system, watcher, tell, received } = await pair(t);
  system.network.preset('labs');
  const request = { kind: 'custom', payload: encode(['ping']), timeoutMs: 60_000 } as const;
  const started = system.now();
  system.network.cut('watcher', 'a');
  t.match(await rejection(watcher.request({ to: 'a', ...request })), { message: /network lost/ });
  system.network.mend('watcher', 'a');
  system.network.cut('a', 'watcher');
  t.match(await rejection(watcher.request({ to: 'a', ...request })), { message: /network lost/ });
  system.network.heal();
  await system.kill('b');
  t.match(await rejection(watcher.request({ to: 'b', ...request })), { message: /network lost/ });
  const got = received(1);
  tell('a', 'ask', 'b', 5, 60_000_000);
  t.same(await got, [['noReply', 'b', 5]], 'an actor is notified that the recipient is dead');
  t.ok(system.now() - started < 20_000_000, 'long before the timeouts');
});

test('host: timeouts, late replies, and dead or unknown recipients', async (t) => {
  const { system, watcher, ask, tell, received } = await pair(t);
  const payload = encode(['ping']);
  const delay = { kind: 'constant', micros: 80_000 } as const;
  system.network.setLink('a', 'watcher', { delay });
  const early = watcher.request({ to: 'a', kind: 'custom', payload, timeoutMs: 20 });
  t.match(await rejection(early), { code: 'TIMEOUT', message: /from 'a' in time/ });
  while (system.network.counters('a', 'watcher').refused < 1) await ask('b', 'ping');

  // This is the first message received: the late reply was dropped and counted as refused.
  const got = received(1);
  tell('b', 'ask', 'a', 9, 20_000);
  tell('b', 'ask', 'nobody', 10, 20_000);
  t.match(await got, [['noReply', 'a', 9]]) || t.comment("the actor's own timeout");
  t.equal((await system.stats('b')).unknownCount, 1);
  await system.kill('a');
  tell('a', 'ping');
  t.match(system.network.counters('watcher', 'a'), { dropped: 1 }, 'to the dead: lost at once');

  const open = watcher.request({ to: 'b', kind: 'custom', payload: encode(['ignore']) });
  watcher.close();
  watcher.close();
  t.match(await rejection(open), { code: 'CLOSED' });
  t.match(await rejection(watcher.request({ to: 'b', kind: 'custom', payload })), {
    code: 'CLOSED',
  });
  t.throws(() => watcher.send({ to: 'b', kind: 'custom', payload }), { code: 'CLOSED' });
  const again = system.endpoint('watcher');
  const reply = await again.request({ to: 'b', kind: 'custom', payload });
  t.same(decode(reply.payload), ['b', 1], 'the name is free for another endpoint');
});

repeatTest('host: only the number of simultaneous names is limited', async (t) => {
  const { system, ask } = await scene(t, { namesMax: 6 });
  await system.spawn({ name: 'server', module: UNRULY });
  const payload = encode(['ping']);
  for (let n = 0; n < 300; n++) {
    const client = system.endpoint(`client-${n}`);
    if (n % 10 === 0) {
      const reply = await client.request({ to: 'server', kind: 'custom', payload });
      t.same(decode(reply.payload), ['server', 1]);
      t.match(system.network.counters(client.name, 'server'), { sent: 1, delivered: 1 });
    }
    client.close();
  }
  for (let n = 0; n < 8; n++) {
    await system.spawn({ name: `actor-${n}`, module: UNRULY });
    t.same(await ask(`actor-${n}`, 'ping'), [`actor-${n}`, 1]);
    t.match(system.network.counters('watcher', `actor-${n}`), { sent: 1, delivered: 1 });
    await system.stop(`actor-${n}`);
    system.network.cut('watcher', `actor-${n}`);
    system.network.disconnect(`actor-${n}`);
  }
  await system.spawn({ name: 'killed', module: UNRULY });
  await system.kill('killed');
  for (let n = 0; n < 3; n++) system.endpoint(`open-${n}`);
  const full = { code: 'NAMES_EXHAUSTED' };
  t.throws(() => system.endpoint('one more'), full, 'a dead actor that may be restarted counts');
  t.match(await rejection(system.spawn({ name: 'one more', module: UNRULY })), full);
  await system.restart('killed');
  t.same(await ask('killed', 'ping'), ['killed', 2]);
  await system.stop('killed');
  system.endpoint('one more').close();
});

test('host: failed starts and name lookups use up no name slots', async (t) => {
  const dataDir = t.testdir();
  const { system, ask } = await scene(t, { namesMax: 4, dataDir });
  // A file where the actors' directories should be.
  const inTheWay = join(dataDir, 'actors');
  rmSync(inTheWay, { recursive: true, force: true });
  writeFileSync(inTheWay, '');
  for (let n = 0; n < 6; n++) {
    const specs = [0, 1].map((at) => ({ name: `bad-${n}-${at}`, module: UNRULY }));
    t.match(await rejection(system.spawnTogether(specs)), { code: 'STORAGE' });
    system.network.counters(`typo-${n}`, 'watcher');
    system.network.isUp('watcher', `typo-${n}`);
  }
  rmSync(inTheWay);
  await system.spawn({ name: 'good', module: UNRULY });
  t.same(await ask('good', 'ping'), ['good', 1]);
});

test('host: closing an endpoint or the system rejects its pending requests', async (t) => {
  const { system, watcher, ask } = await pair(t);
  const request = { to: 'a', kind: 'custom', timeoutMs: 60_000 } as const;
  const early = system.endpoint('early');
  const delay = { kind: 'constant', micros: 50_000 } as const;
  system.network.setLink('a', 'early', { delay });
  const open = [1, 2].map(() => early.request({ ...request, payload: encode(['ping']) }));
  await ask('a', 'ping');
  early.close();
  for (const promise of open) {
    t.match(await rejection(promise), { code: 'CLOSED', message: /'early' is closed/ });
  }
  const received: unknown[] = [];
  const next = system.endpoint('early');
  next.onMessage = (envelope) => received.push(envelope);
  while (system.network.counters('a', 'early').refused < 2) await ask('b', 'ping');
  t.same(received, [], 'its late replies are not its successor’s');
  const unanswered = rejection(watcher.request({ ...request, payload: encode(['ignore']) }));
  await system.close();
  t.match(await unanswered, { code: 'CLOSED' });
});

test('host: a full mailbox drops and counts', async (t) => {
  const { system, ask, tell, watcher } = await pair(t);
  const count = 70_000;
  system.pause('a');
  const payload = encode(['ignore']);
  for (let i = 0; i < count; i++) watcher.send({ to: 'a', kind: 'custom', payload });
  tell('b', 'ignore');
  await ask('b', 'ping');
  system.resume('a');
  const { network } = system;
  const arrived = (): number => {
    const { delivered, refused } = network.counters('watcher', 'a');
    return delivered + refused;
  };
  while (arrived() < count) await system.stats('a');
  const [stats] = (await system.stats('a')).actors;
  t.equal(stats?.droppedCount, network.counters('watcher', 'a').refused);
  t.match(await ask('a', 'ping'), ['a', Number], 'it keeps running');
});
