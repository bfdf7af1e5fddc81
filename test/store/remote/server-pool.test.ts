import { test } from 'tap';
import type { ServerStatus } from '../../../src/store/remote/client-protocol.js';
import type { ServerConnection } from '../../../src/store/remote/server-connection.js';
import { type PooledServer, ServerPool } from '../../../src/store/remote/server-pool.js';

const statusWithout = (...unservedNodes: string[]) =>
  ({ unservedNodes }) as unknown as ServerStatus;

test('server pool: each call uses a server that serves its group', (t) => {
  const closed: string[] = [];
  const serverAt = (place: string, status: ServerStatus): PooledServer => {
    const connection = {
      close: () => closed.push(place),
      setSpare: () => {},
      takeCalls: () => [],
    } as unknown as ServerConnection;
    return { place, connection, status };
  };
  const a = serverAt('a', statusWithout('g1', 'g3'));
  const b = serverAt('b', statusWithout('g2', 'g3'));
  const pool = new ServerPool();
  for (const server of [a, b]) pool.update(server);
  t.equal(pool.connectionTo('g1'), b.connection);
  t.equal(pool.connectionTo('g2'), a.connection);
  t.equal(pool.connectionTo('g3'), a.connection, 'the group may recover at any moment');
  t.same([pool.isSufficient, closed], [false, []]);

  b.status = statusWithout();
  pool.update(b);
  t.equal(pool.connectionTo('g2'), b.connection);
  t.same([pool.isSufficient, closed], [true, ['a']]);
  t.end();
});
