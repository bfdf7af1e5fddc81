import { join } from 'node:path';
import { test } from 'tap';
import { groupsOfNew } from '../../src/services/redis/server/server-layout.js';
import { ShardedLayout } from '../../src/store/topology/sharded-layout.js';

test('serve: a new store has one group, a cluster has several, and another keeps its own', (t) => {
  t.equal(groupsOfNew(undefined, undefined), 1);
  t.equal(groupsOfNew(undefined, true), undefined);
  const dataDir = t.testdir();
  t.equal(groupsOfNew(join(dataDir, 'none'), false), 1);
  new ShardedLayout(dataDir, { content: 'redis', groups: 3 });
  t.equal(groupsOfNew(dataDir, false), undefined);
  t.end();
});
