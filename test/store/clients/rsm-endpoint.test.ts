import { test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import { encodeQueries, encodeResults } from '../../../actors/rsm/wire.js';
import { encodeQuery, NEWEST } from '../../../actors/shards/controller-commands.js';
import { ConclaveError } from '../../../src/runtime/support/errors.js';
import { failure, limitsOf, withCloseReason } from '../../../src/store/clients/base-client.js';
import { fallbackReply } from '../../../src/store/clients/configuration-fallback.js';
import { timeWithDisk } from '../../../src/store/clients/disk-time.js';
import type { CallingEndpoint } from '../../../src/store/clients/rsm-endpoint.js';
import { ShardEndpoint } from '../../../src/store/clients/shard-endpoint.js';
import { ManualLoop } from './manual-loop.js';

const BYTES = Uint8Array.of(7);
const REPLY = encodeResults([BYTES]).slice();

/** Only the node `live` replies. */
function clientOf(node: string) {
  const loop = new ManualLoop();
  const events: string[] = [];
  const endpoint: CallingEndpoint = {
    call: ({ to }, { resolve }) => {
      if (to === 'live') loop.soon(() => resolve({ from: to, payload: REPLY } as Envelope));
    },
    close: () => events.push('closed'),
    nodeDied: (it) => events.push(`${it} died`),
    openCount: 0,
  };
  const client = new ShardEndpoint(endpoint, () => 1000 * loop.elapsedMs(), {
    controllers: [node],
    sessionTtlMicros: 1e9,
    isDead: (it) => it === 'dead',
    requestEnded: (_kind, _outcome, shard) => events.push(`shard ${shard}`),
    loop,
  });
  return { client, loop, events };
}

for (const signal of [undefined, new AbortController().signal]) {
  const variant = signal ? 'with a signal' : 'without a signal';

  test(`endpoint: a request ${variant} times out, or follows the replicas`, async (t) => {
    const { client, loop } = clientOf('dead');
    const late = client.result('read', BYTES, String, 50, signal);
    const result = client.result('read', BYTES, String, 900, signal);
    loop.advance(200);
    await t.rejects(late, { code: 'TIMEOUT', message: /in time$/ });
    client.readdress(['live']);
    loop.advance(600);
    t.equal(await result, '7');
    const undecodable = client.result('read', BYTES, () => JSON.parse('{'), 50, signal);
    loop.advance(100);
    await t.rejects(undecodable, SyntaxError);
  });

  test(`endpoint: closing fails each request ${variant}, and gives the reason`, async (t) => {
    const { client, loop, events } = clientOf('silent');
    const read = (it: Pick<typeof client, 'result'>): Promise<unknown> =>
      t.rejects(it.result('read', BYTES, String, 900, signal), { code: 'CLOSED', message: /^why/ });
    const pending = [read(client), read(client.shard(1))];
    client.shard(1).onClose(() => events.push('listener'));
    client.onClose(() => events.push('unsubscribed'))();
    loop.advance();
    client.nodeDied('silent');
    client.close(new ConclaveError('REFUSED', 'why'));
    await new Promise<void>((resolve) => client.shard(1).onClose(resolve));
    t.same(events, ['silent died', 'shard 1', 'closed', 'listener']);
    pending.push(read(client.shard(2)));
    loop.advance();
    t.same(loop.timers, []);
    await Promise.all(pending);
  });
}

test('endpoint: a signal interrupts a request, also before its start', async (t) => {
  const { client } = clientOf('silent');
  const abort = new AbortController();
  const ask = (): Promise<unknown> => client.ask('read', BYTES, undefined, abort.signal);
  const pending = ask();
  abort.abort();
  await t.rejects(pending, { code: 'INTERRUPTED' });
  await t.rejects(ask(), { code: 'INTERRUPTED' });
});

test('endpoint: the fallback answers only the query for the newest configuration', async (t) => {
  const { client, loop } = clientOf('dead');
  client.useFallback(() => REPLY);
  const result = client.result('read', encodeQuery(NEWEST), String, 50);
  loop.advance(100);
  t.equal(await result, '7');
  for (const queries of [[1], [NEWEST, NEWEST]]) {
    const payload = (): Uint8Array => encodeQueries(queries.map((it) => encodeQuery(it)));
    t.notOk(fallbackReply(() => REPLY, payload));
  }
});

test('endpoint: an error says whether the write may have taken effect', async (t) => {
  const timeout = { ok: false, error: 'timeout' } as const;
  const unknown = failure({ ...timeout, isUnknown: true }, 'once');
  t.match(unknown.message, /may have taken effect/);
  t.match(failure({ ...timeout, isUnknown: false }, 'once').message, /no effect/);
  t.equal(withCloseReason(unknown, new ConclaveError('REFUSED', 'why')), unknown);
});

test("endpoint: a request's option replaces the timeout, and a slow disk extends it", async (t) => {
  t.same(
    [undefined, {}, { timeoutMs: 1 }].map((it) => limitsOf('get', it, 5)[0]),
    [5, 5, 1],
  );
  t.same(
    [0, 1e6, 1e9].map((micros) => timeWithDisk(5000, micros)),
    [5000, 20_000, 60_000],
  );
});

test('endpoint: a timer that an earlier deadline replaces does not outlive close()', async (t) => {
  const { client, loop } = clientOf('silent');
  const pending = [900, 50].map((timeoutMs) => client.result('read', BYTES, String, timeoutMs));
  client.close();
  loop.advance();
  t.equal(loop.timers.length, 0);
  await Promise.allSettled(pending);
});
