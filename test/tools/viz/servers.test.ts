import { test } from 'tap';
import { shortName } from '../../../src/tools/viz/model/groups.js';
import { Recording } from '../../../src/tools/viz/model/recording.js';

test('servers: a replica goes down with its server, and is up again in any later incarnation', async (t) => {
  const recording = new Recording();
  const state = { type: 'state', machine: 'm', value: 'idle', context: null } as const;
  const server = { type: 'server', actors: ['c1@b'] } as const;
  recording.record(0, 'c1@b', { ...state, incarnation: 3 });
  recording.record(1, '@b', { ...server, isReached: false });
  recording.record(2, '@b', { ...server, isReached: true });
  recording.record(3, 'c1@b', { ...state, incarnation: 1 });
  const seen = [1, 2, 3, 4].map((at) => {
    return `${recording.stateOf('c1@b', at).status} ${recording.servers.isUnreachable('b', at)}`;
  });
  t.same(seen, ['up false', 'down true', 'down false', 'up false']);
});

test('servers: a message whose send is reported late does not stay in flight', async (t) => {
  const recording = new Recording();
  const way = { message: 7, from: 'c1@a', to: 'c2@b', kind: 'raftAppend' } as const;
  const fields = { ...way, rpc: 'none', correlation: 0, sizeBytes: 0 } as const;
  recording.record(5, way.to, { type: 'deliver', ...fields });
  recording.record(9, way.from, { type: 'send', ...fields });
  t.match(recording.flights.all, [{ end: 'delivered', arrivesAt: 9 }]);
});

test('servers: shortened names still distinguish ports', async (t) => {
  const servers = ['b.example', 'conclave-2.conclave', '10.0.0.17', '127.0.0.1-7001'];
  const names = servers.map((server) => shortName(`redis-port@${server}`));
  t.same(names, ['port b', 'port 2', 'port 17', 'port 7001']);
});
