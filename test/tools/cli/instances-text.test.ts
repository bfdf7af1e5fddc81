/** The output of `conclave instances`. */
import { test } from 'tap';
import { createMachine, fromPromise } from 'xstate';
import { COMMIT, PLAIN_COMMIT, READ } from '../../../actors/durable/protocol.js';
import { viewsOf } from '../../../src/services/durable/api/queries.js';
import type { ListedView } from '../../../src/services/durable/api/stored-instances.js';
import { encode } from '../../../src/services/durable/record/values.js';
import {
  printIfIgnored,
  printList,
  printMachines,
  printOutcome,
} from '../../../src/tools/cli/instances-text.js';
import { TestCluster } from '../../services/durable/test-cluster.js';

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

test('instances: an ignored call and a failed retry do not look successful', async (t) => {
  const cluster = new TestCluster();
  const src = fromPromise(() => Promise.reject(new Error('declined')));
  const { create } = cluster.start(
    createMachine({
      initial: 'open',
      on: { done: '.done', failed: '.paying' },
      states: { open: {}, paying: { invoke: { src } }, done: { type: 'final' } },
    }),
  );
  const lines: string[] = [];
  const output = { report: () => {}, print: (it: string) => lines.push(it) } as never;
  const viewOf = (id: string) => cluster.store.ask(0, READ, { host: '', key: `m/${id}` });
  const verbs = ['send', 'retry', 'skip'] as const;
  const expected = { active: ['retry', 'skip'], done: verbs, failed: [] };
  for (const [id, ignored] of Object.entries(expected)) {
    const ref = await create(id);
    await ref.send({ type: id });
    await ref.waitFor(({ status }) => id === 'active' || status !== 'active');
    t.same(
      verbs.filter((verb) => printIfIgnored(output, verb, viewOf(id))),
      ignored,
    );
  }
  t.match(lines[0], /^nothing happened/);
  t.throws(() => printOutcome(output, 'retry', viewOf('failed')), /ran and failed.*declined/);
});

test('instances: list without a machine prints a row of counts for each machine', async (t) => {
  const lines: string[] = [];
  const output = { colours: { dim: String }, report: () => {}, print: lines.push.bind(lines) };
  const counts = { total: 1_234, failed: 1, suspended: 2, retrying: 3, retryingPromise: 4 };
  const machines = [{ machine: 'order\x1b', counts: { ...counts, waiting: 0, states: {} } }];
  for (const found of [machines, []]) printMachines(output as never, found, new Map());
  t.match(lines, [
    /^machine +instances +failed +suspended .* step .* promise\norder\\u001b +1,234 +1 +2 +3 +4$/,
    'the store has no instances',
  ]);
});
