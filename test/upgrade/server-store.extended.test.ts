/** In release 0.2.0, `server.store` exposed internal classes. Their members must keep working. */
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { startServer } from '../../src/entry/lazy.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { previousRelease, skip } from './previous-release.js';

const PARTS = ['admin', 'fleet', 'memory', 'placement', 'progress', 'replicas', 'upgrade'];
const PATHS = [...PARTS, 'replicas.health', 'replicas.layout', 'replicas.operator', 'system'];

function membersOf(object: object | null): string[] {
  if (object === null || object === Object.prototype) return [];
  return [...Object.getOwnPropertyNames(object), ...membersOf(Object.getPrototypeOf(object))];
}

test('server.store has every member that it had in 0.2.0', { skip }, async (t) => {
  const folder = t.testdir();
  const start = async (starter: typeof startServer, name: string) => {
    const [peerPort = 0] = await freePorts(1);
    const cluster = { join: [`127.0.0.1:${peerPort}`], peerPort, dataDir: `${folder}/${name}` };
    const server = await starter({ port: 0, replicas: 1, ...cluster });
    t.teardown(() => server.close());
    return server;
  };
  const release = await import(pathToFileURL(previousRelease('src/index.js', '0.2.0')).href);
  const [old, now] = await Promise.all([start(release.startServer, 'a'), start(startServer, 'b')]);
  const partsOf = (server: typeof now): object[] => [
    server,
    server.store,
    server.store.client(),
    ...PATHS.map((path) =>
      path.split('.').reduce<object>((it, key) => Reflect.get(it, key), server.store),
    ),
  ];
  const parts = partsOf(now);
  for (const [at, part] of partsOf(old).entries()) {
    const missing = membersOf(part).filter((name) => !(name in (parts[at] as object)));
    t.same(missing, [], part.constructor.name);
  }

  const { store } = now;
  const leader = await store.leader();
  t.same(store.groupOf(1)?.nodes, [leader]);
  t.match(await store.replicas.status(leader), { isLeader: true });
  t.match(await store.fleet?.measure(), [{ isConnected: true }]);
  const controllers = new Promise((resolve) => {
    store.onControllers = resolve;
  });
  await store.admin.addReplica(0);
  t.ok(Array.isArray(await controllers), 'an assigned callback is called');
  store.replicas.beginClose();
  t.equal(await now.whyNotReady(), 'the server is stopping');
});
