import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { PLAIN_LINK } from '../../../src/runtime/router/link-settings.js';
import type { RaftCluster, RaftClusterEvent } from '../../../src/services/raft/index.js';
import type { LargeInput, LargeReport } from '../../fixtures/large-service.js';
import { until } from '../../until.js';
import { others, system } from './raft-systems.js';

file.setTimeout(0);

const LARGE = new URL('../../fixtures/large-service.js', import.meta.url);
const SIZE_BYTES = 20_000_000;

/** Waits until the node's log has been shortened up to that entry. */
function shortened(raft: RaftCluster, node: string, index: number): Promise<void> {
  return until(async () => (await raft.status(node)).snapshotIndex >= index);
}

async function applied(raft: RaftCluster, node: string, index: number): Promise<void> {
  for await (const item of raft.applied(node, { from: index })) if (item.index >= index) return;
}

test('raft on threads: a large snapshot is written, transferred and read in chunks', async (t) => {
  const root = t.testdir({ data: {}, reports: {} });
  const dataDir = join(root, 'data');
  const folder = join(root, 'reports');
  const reportOf = (node: string): LargeReport =>
    JSON.parse(readFileSync(join(folder, `${node}.json`), 'utf8'));
  const input: LargeInput = { folder, sizeBytes: SIZE_BYTES };
  const service = { module: LARGE, input };
  const raft = await system(t, { nodes: 3, dataDir, service });
  let index = 0;
  for (const command of ['1', '2', '3', 'snapshot', '10', 'snapshot', '100']) {
    ({ index } = await raft.submit(command));
    if (command !== 'snapshot') continue;
    for (const node of raft.nodes) await shortened(raft, node, index);
  }
  const files = (node: string) => readdirSync(join(dataDir, 'actors', node, 'snapshots'));
  for (const node of raft.nodes) {
    await applied(raft, node, index);
    await until(() => files(node).length <= 1);
    t.equal(files(node).length, 1, `${node} has the newest only`);
    const { persistBytes } = await raft.status(node);
    t.ok(persistBytes < 1000, `its log has ${persistBytes} bytes`);
  }
  await raft.addNode('late');
  t.same(await raft.changeMembership({ voters: others(raft), learners: [] }), { ok: true });
  await applied(raft, 'late', index);
  await raft.kill('late');
  await raft.restart('late');
  const last = await raft.submit('1000');
  for (const node of raft.nodes) await applied(raft, node, last.index);
  await raft.close();
  t.match(reportOf('n1'), { sum: 1116, restored: 0 }, 'n1 has applied all of it');
  const late = reportOf('late');
  t.match(late, { sum: 1116, isRight: true }, 'the node that joined late has the same state');
  t.ok(late.pieces > 70, `it came from its disk in ${late.pieces} pieces`);

  const exits: Extract<RaftClusterEvent, { type: 'exited' }>[] = [];
  const onEvent = (event: RaftClusterEvent) => {
    if (event.type === 'exited') exits.push(event);
  };
  /** Flips a bit of a node's snapshot. A negative offset counts from the end. */
  const flip = (node: string, offset: number) => {
    const path = join(dataDir, 'actors', node, 'snapshots', files(node)[0] as string);
    const bytes = readFileSync(path);
    bytes[(bytes.length + offset) % bytes.length] = (bytes.at(offset) as number) ^ 1;
    writeFileSync(path, bytes);
    return { path, bytes };
  };
  const { path, bytes } = flip('n1', 10);
  for (const node of ['n2', 'n3']) flip(node, -5);
  const nodes = ['n1', 'n2', 'n3', 'late'];
  const refused = system(t, { nodes, dataDir, service });
  await t.rejects(refused, { code: 'DATA_CORRUPT', message: `${path} is damaged at byte 0` });
  t.ok(readFileSync(path).equals(bytes), 'nothing was changed');
  // Once n1 and n3 are intact again, n2 is rebuilt.
  flip('n1', 10);
  flip('n3', -5);
  const again = await system(t, { nodes, dataDir, service, onEvent });
  const { index: end } = await again.submit('10000');
  for (const node of nodes) await applied(again, node, end);
  await again.close();
  for (const node of nodes) t.match(reportOf(node), { sum: 11116, isRight: true }, node);
  t.same(
    exits.filter(({ death }) => death.cause !== 'stopped'),
    [],
  );
});

test('raft on threads: a follower needs one snapshot, although the leader takes more', async (t) => {
  const dataDir = t.testdir();
  const options = { electionMinMicros: 1_000_000, electionMaxMicros: 2_000_000 };
  const raft = await system(t, { nodes: 1, dataDir, options });
  const state = new Uint8Array(4_000_000);
  const first = await raft.submit('first');
  await raft.snapshot('n1', first.index, state);
  await raft.addNode('late');
  raft.network.setLink('n1', 'late', { ...PLAIN_LINK, bytesPerSecond: 2_000_000 });
  await raft.changeMembership({ voters: ['n1'], learners: ['late'] });
  // The file appears when the follower has received a part of the snapshot.
  while (readdirSync(join(dataDir, 'actors', 'late', 'snapshots')).length === 0) {
    await raft.status('n1');
  }
  await raft.pause('late');
  // The entries exceed the log cache, so the leader has to read them back from its disk.
  let last = first;
  for (let count = 1; count <= 24; count++) {
    last = await raft.submit(new Uint8Array(500_000));
    if (count % 8 === 0) await raft.snapshot('n1', last.index, state);
  }
  raft.network.setLink('n1', 'late', PLAIN_LINK);
  await raft.resume('late');
  await applied(raft, 'late', last.index);
  t.equal((await raft.status('late')).snapshotIndex, first.index);
  await until(async () => (await raft.status('n1')).firstIndex > last.index);
  t.ok((await raft.status('n1')).persistBytes < 1000, 'the leader then compacts its log');
});
