import { test } from 'tap';
import type { ShardConfiguration } from '../../../machines/shards/configuration.js';
import { ClientState } from '../../../src/services/redis/clients/client-state.js';
import type { Announced } from '../../../src/services/redis/cluster/announced.js';
import { GroupNodes } from '../../../src/services/redis/cluster/cluster-map.js';
import { CLUSTER_COMMANDS } from '../../../src/services/redis/commands/cluster-commands.js';
import { SENTINEL_COMMANDS } from '../../../src/services/redis/commands/sentinel-commands.js';
import type { LocalCall } from '../../../src/services/redis/dispatch/local-command.js';
import type { Reply } from '../../../src/services/redis/store/reply.js';

function nodes(announced: Announced): readonly string[][] {
  const cluster = new GroupNodes(2, { announced, port: 6380 });
  cluster.ports.set(1, 6380).set(2, 6381);
  const groups = [{ gid: 1, servers: [] }];
  cluster.learn({ number: 3, owners: [1, 1], groups } as unknown as ShardConfiguration);
  return [1, 2].map((gid) => {
    const client = new ClientState({
      ...{ id: 1, address: '127.0.0.1:5', localAddress: '127.0.0.1:6380' },
      ...{ gid, isAuthenticated: true },
    });
    const services = { cluster, announced, port: 6380 };
    const argv = ['CLUSTER', 'NODES'].map((it) => Buffer.from(it));
    const call = { argv, client, services } as unknown as LocalCall;
    const reply = CLUSTER_COMMANDS['cluster']?.(call) as Reply & { readonly verbatim: string };
    return reply.verbatim.trim().split('\n');
  });
}

test('CLUSTER NODES: it lists the queried node, even after its group has left', (t) => {
  t.match(nodes({ host: undefined, port: 0 }), [
    [/:6380@6380 myself,master .* 0-16383$/],
    [/:6380@6380 master/, /myself,master/],
  ]);
  t.end();
});

test('SENTINEL: a server with only some of the slots names no master', (t) => {
  const services = {
    cluster: new GroupNodes(2, { announced: { host: undefined, port: 0 }, port: 6380 }),
  };
  const argv = ['SENTINEL', 'MASTERS'].map((it) => Buffer.from(it));
  const reply = SENTINEL_COMMANDS['sentinel']?.({ argv, services } as unknown as LocalCall);
  t.match(reply, { error: /^ERR This server is in cluster mode/ });
  t.end();
});

test('CLUSTER NODES: nodes have the announced address and consecutive ports', (t) => {
  t.match(nodes({ host: 'redis.example', port: 7000 })[1], [
    / redis\.example:7000@7000 master/,
    / redis\.example:7001@7001 myself,master/,
  ]);
  t.end();
});
