/** A write is committed, its reply is lost, and the client retries after other clients' traffic. */
import { type Test, test } from 'tap';
import { connectStore, type KvStore, startStore } from '../../../src/entry/lazy.js';
import { wireTap } from '../../runtime/gateway/wire-tap.js';
import { until } from '../../until.js';
import { freePorts } from '../bootstrap/fleet.js';

const UNKNOWN = { code: 'TIMEOUT', message: /session expired.*may have taken effect/ };

/** Returns the result or error of the retried write, and checks that it took effect once. */
async function retryAfter(t: Test, traffic: (others: KvStore) => Promise<void>) {
  const [peerPort = 0] = await freePorts(1);
  const proxy = await wireTap(t, peerPort);
  // A client falls back on the address that the server advertises, so that must be the proxy's too.
  const advertise = `127.0.0.1:${proxy.port}`;
  const network = { join: [advertise], advertise, peerPort };
  const layout = { replicas: 1, shards: 1, maxRaftState: -1 };
  const server = await startStore({ ...network, dataDir: t.testdir(), ...layout });
  const client = await connectStore({ servers: [advertise] });
  const others = await connectStore({ servers: [`127.0.0.1:${peerPort}`] });
  t.teardown(() => Promise.all([client.close(), others.close(), server.close()]));
  const clerk = client.clerk({ timeoutMs: 600_000 });
  await clerk.append('k', 'a');
  proxy.dropReplies();
  const outcome = clerk.fetchAppend('k', 'b').catch((error) => error);
  await until(async () => (await server.clerk().get('k')) === 'ab');
  proxy.silence(true);
  await traffic(others);
  proxy.silence(false);
  await outcome;
  await clerk.append('k', 'c');
  t.equal(await clerk.get('k'), 'abc');
  return outcome;
}

/** Each endpoint opens a session, which keeps the unacknowledged reply to its only write. */
function sessions(count: number, replyBytes: number) {
  return async (others: KvStore) => {
    await others.clerk().put('value', 'x'.repeat(replyBytes));
    let left = count;
    const write = async () => {
      while (left-- > 0) {
        const clerk = others.clerk({ ownEndpoint: true });
        await clerk.fetchAppend('value', '');
        await clerk.close();
      }
    };
    await Promise.all(Array.from({ length: replyBytes > 1 ? 1 : 200 }, write));
  };
}

test('lost reply: a retry gets the reply after 63 MiB of other replies', async (t) => {
  t.equal(await retryAfter(t, sessions(63, 2 ** 20)), 'a');
});

test('lost reply: a retry rejects after 64 MiB of other replies', async (t) => {
  t.match(await retryAfter(t, sessions(64, 2 ** 20)), UNKNOWN);
});

test('lost reply: a retry rejects after 65,536 other sessions', async (t) => {
  t.match(await retryAfter(t, sessions(65_536, 1)), UNKNOWN);
});
