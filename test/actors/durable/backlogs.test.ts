/** The ages that a shard reports for its backlogs. */
import { test } from 'tap';
import { BACKLOG, DEQUEUE, READ_BACKLOGS, REQUEUE } from '../../../actors/durable/protocol.js';
import { KEY, LEASE, shardWith } from './shard.js';

test('a query counts from the start of the wait, and a log entry from the commit', async (t) => {
  const backlog = `${BACKLOG}render`;
  const machines = ['m'];
  const shard = shardWith({ jobs: 'new' });
  shard.run(REQUEUE, { host: 'a', key: KEY, expected: shard.view().version, backlog });
  shard.at(1030).commit({ jobs: 'kept' });
  shard.at(1050);
  t.same(shard.run(READ_BACKLOGS, { machines }), [{ backlog, ageMicros: 50 }]);
  const request = { host: 'b', leaseMicros: LEASE, machines, backlog, claimsMax: 0 };
  t.same(
    shard.run(DEQUEUE, request).heads,
    [{ backlog, ageMicros: 20 }],
    'a replay must give this age',
  );
});
