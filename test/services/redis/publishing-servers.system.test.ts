/** Pub/sub on a store that spans several servers. */
import { t as file, test } from 'tap';
import { Fleet } from '../../store/bootstrap/fleet.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

test('publishing: subscribers on every server receive messages published on any server', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  const [a, b, c] = ['a', 'b', 'c'].map((name) => new WireClient(fleet.get(name).port)) as [
    WireClient,
    WireClient,
    WireClient,
  ];
  t.teardown(() => {
    for (const client of [a, b, c]) client.close();
  });
  await a.ask('SUBSCRIBE', 'news');
  await b.ask('PSUBSCRIBE', '*');
  t.same(await c.ask('PUBSUB', 'NUMSUB', 'news'), ['news', 1]);
  t.equal(await c.ask('PUBSUB', 'NUMPAT'), 1);
  t.same(await c.ask('PUBSUB', 'CHANNELS'), ['news']);
  t.equal(await c.ask('PUBLISH', 'news', 'hello'), 0);
  t.same(await a.reply(), ['message', 'news', 'hello']);
  t.same(await b.reply(), ['pmessage', '*', 'news', 'hello']);
  t.equal(await c.ask('CONFIG', 'SET', 'notify-keyspace-events', 'E$'), 'OK');
  // The server that received the setting passes it to the other server.
  while ((await told(fleet.get('b').port)) !== '$E');
  t.equal(await c.ask('SET', 'k', 'v'), 'OK');
  t.same(await b.reply(), ['pmessage', '*', '__keyevent@0__:set', 'k']);
});

async function told(port: number): Promise<string> {
  const client = new WireClient(port);
  const [, value] = (await client.ask('CONFIG', 'GET', 'notify-keyspace-events')) as string[];
  client.close();
  return value ?? '';
}
