/** The handlers of many timers or messages take little of `maxRecordBytes`. */
import { test } from 'tap';
import { encodeSharing } from '../../../../src/services/durable/record/shared-strings.js';
import { decode } from '../../../../src/services/durable/record/values.js';
import { deploy, outcomeOf } from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';
import { campaign } from './campaign.js';

test('each row gets its own string back', async (t) => {
  const rows = Array.from({ length: 900 }, (_, at) => [
    at,
    at % 4 ? `${'é'.repeat(50)}${at % 401}` : null,
  ]);
  for (const other of [1, new Date(0)]) {
    const items = [other, rows, 'end'];
    t.equal(JSON.stringify(decode(encodeSharing(items, rows, 1))), JSON.stringify(items));
  }
});

test("the limit on a step's messages does not count their handlers", async (t) => {
  for (const [count, expected] of [
    [150, 'ok'],
    [300, 'LIMIT'],
  ] as const) {
    const machines = campaign(count, undefined);
    const process = await deploy(new TestCluster(), machines.m, {
      machines,
      maxRecordBytes: 10_000,
    });
    t.equal(await outcomeOf(process.create('1')), expected);
  }
});
