import { test } from 'tap';
import { startServer } from '../../../src/entry/lazy.js';

test('serve: a new store has one group, or two in cluster mode, and keeps them', async (t) => {
  const groupsOf = async (options: object): Promise<number> => {
    const server = await startServer({ port: 0, replicas: 1, ...options });
    await server.close();
    return server.groups.length;
  };
  const dataDir = t.testdir();
  t.equal(await groupsOf({ memory: true }), 1);
  t.equal(await groupsOf({ dataDir, cluster: true }), 2);
  t.equal(await groupsOf({ dataDir }), 2);
});
