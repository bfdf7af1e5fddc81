/** Server b has lost its connection to c, and another address answers with c's disk identity. */
import { test } from 'tap';
import { openBootstrapListener } from '../../src/bootstrap/bootstrap-listener.js';
import { SocketTransport } from '../../src/gateway/socket-transport.js';
import { AddressDiscovery, type DiscoveryOptions } from '../../src/shards/address-discovery.js';

const HOST = '127.0.0.1';

test('a member has not moved while another member is connected to it', async (t) => {
  const listen = async (answer: () => object): Promise<string> => {
    const transport = new SocketTransport(undefined);
    const place = { host: HOST, port: 0 };
    const listener = await openBootstrapListener(transport, place, async () => answer());
    t.teardown(() => listener.close());
    return `${HOST}:${listener.port}`;
  };
  const places = {
    a: await listen(() => ofA.answer({})),
    b: await listen(() => ({})),
    c: await listen(() => ({})),
  };
  let searches = 0;
  const ofCopy = await listen(() => {
    // Only b knows this address. The original stops during b's second search.
    if (++searches === 2) reachableFromA.delete('c');
    return { cluster: 'ours', name: 'c' };
  });
  const discoveryOf = (name: 'a' | 'b', join: string[], more: Partial<DiscoveryOptions>) => {
    const discovery = new AddressDiscovery({
      member: { cluster: 'ours', name, place: places[name], join },
      gateway: { diskIdentity: undefined, acceptsDisk: () => true, add: () => {} },
      servers: () => Object.entries(places).map(([name, place]) => ({ name, place, disk: name })),
      ...more,
    } as DiscoveryOptions);
    t.teardown(() => discovery.close());
    return discovery;
  };
  const reachableFromA = new Set(['a', 'b', 'c']);
  const ofA = discoveryOf('a', [], { isReachable: (it) => reachableFromA.has(it) });
  const moved = await new Promise((resolve) => {
    discoveryOf('b', [ofCopy], {
      isReachable: (it) => it !== 'c',
      onMoved: (...it) => resolve(it),
    });
  });
  t.same(moved, ['c', ofCopy]);
  t.notOk(reachableFromA.has('c'), 'b follows only after a has lost the original too');
});
