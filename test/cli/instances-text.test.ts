/** The output of `conclave instances`. */
import { test } from 'tap';
import { createMachine } from 'xstate';
import { COMMIT, PLAIN_COMMIT } from '../../actors/durable/protocol.js';
import { viewsOf } from '../../src/services/durable/queries.js';
import type { ListedView } from '../../src/services/durable/stored-instances.js';
import { encode } from '../../src/services/durable/values.js';
import { printList } from '../../src/tools/cli/instances-text.js';
import { TestCluster } from '../durable/test-cluster.js';

test('instances: list marks the records that it cannot decode, and shows the others', async (t) => {
  const cluster = new TestCluster();
  const records = ['garbage', encode(7), encode([1, '', 1, [[0, 0, true, [null]]], []])];
  for (const [id, record] of records.entries()) {
    const fields = { host: '', key: `m/${id}`, expected: 0, record };
    cluster.store.ask(0, COMMIT, { ...PLAIN_COMMIT, ...fields });
  }
  const { backend, create } = cluster.start(createMachine({}));
  await create('valid');
  const found: ListedView[] = [];
  for await (const it of viewsOf({ backend, machine: 'm', options: {} })) found.push(it);
  const lines: string[] = [];
  const colours = { bold: String, dim: String };
  const output = { colours, report: () => {}, print: (it: string) => lines.push(it) };
  printList(output as never, found, new Map());
  t.match(lines.join('\n'), /(\d +unreadable .*cannot decode.*\n){3}valid +active/);
});
