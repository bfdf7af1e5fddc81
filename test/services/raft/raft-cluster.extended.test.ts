import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { RaftCluster } from '../../../src/services/raft/index.js';
import type { SumReport } from '../../fixtures/sum-service.js';
import {
  bytesOf,
  commandsOf,
  currentLeader,
  NO_ELECTION_TIMEOUT,
  others,
  PATIENT,
  system,
  textOf,
} from './raft-systems.js';

file.setTimeout(0);

/** For the tests of faults, one after the other; each leaves all nodes well. */
const five = RaftCluster.start({
  nodes: 5,
  dataDir: file.testdir(),
  network: { seed: 1 },
  ...PATIENT,
});
file.teardown(async () => (await five).close());

const SUM = new URL('../../fixtures/sum-service.js', import.meta.url);

test('raft on threads: a leader is elected, and all nodes apply the same commands', async (t) => {
  const raft = await five;
  t.same(raft.nodes, ['n1', 'n2', 'n3', 'n4', 'n5']);
  const wanted = Array.from({ length: 50 }, (_, i) => `command ${i}`);
  const placed = await Promise.all(wanted.map((command) => raft.submit(command)));
  const indices = placed.map(({ index }) => index);
  t.equal(new Set(indices).size, wanted.length, 'each has an index of its own');
  const read = await raft.readIndex();
  t.ok(read.index >= Math.max(...indices), 'a read sees all that was submitted before it');
  await raft.submit('the last');
  const logs = await Promise.all(raft.nodes.map((node) => commandsOf(raft, node, 'the last')));
  const [first = []] = logs;
  t.same([...first].sort(), [...wanted, 'the last'].sort());
  for (const log of logs) t.same(log, first, 'in one order');
});

test('raft on threads: a follower refuses a command, and names the leader', async (t) => {
  const raft = await system(t, { nodes: 3, ...NO_ELECTION_TIMEOUT });
  await raft.submit('first');
  const leader = await raft.leader();
  for (const follower of others(raft, leader)) {
    // A follower learns the leader's name from the leader's first message.
    await commandsOf(raft, follower, 'first');
    const refused = await raft.start(follower, 'refused');
    t.match(refused, { isLeader: false, error: 'notLeader', leader }, follower);
  }
  await raft.submit('last');
  t.same(await commandsOf(raft, leader, 'last'), ['first', 'last']);
});

test('raft on threads: acknowledged commands survive kills of all nodes under load', async (t) => {
  const dataDir = t.testdir();
  const raft = await system(t, { nodes: 3, dataDir });
  const acknowledged: string[] = [];
  let isOver = false;
  const client = async (name: string): Promise<void> => {
    for (let n = 1; !isOver; n++) {
      const command = `${name} ${n}`;
      await raft.submit(command, { timeoutMs: 1000 }).then(
        () => acknowledged.push(command),
        // Its fate is unknown.
        () => {},
      );
    }
  };
  const clients = ['a', 'b', 'c', 'd'].map(client);
  for (let round = 1; round <= 2; round++) {
    const before = acknowledged.length;
    const enough = (async () => {
      for await (const _ of raft.applied(await raft.leader())) {
        if (acknowledged.length > before + 20) break;
      }
    })();
    await enough;
    await Promise.all(raft.nodes.map((node) => raft.kill(node)));
    await Promise.all(raft.nodes.map((node) => raft.restart(node)));
    await raft.submit(`round ${round}`);
  }
  isOver = true;
  await Promise.all(clients);
  await raft.submit('last');
  await raft.close();
  t.ok(acknowledged.length > 40, `${acknowledged.length} acknowledged`);

  const again = await system(t, { nodes: 3, dataDir });
  const logs = await Promise.all(again.nodes.map((node) => commandsOf(again, node, 'last')));
  t.same(
    acknowledged.filter((command) => !logs[0]?.includes(command)),
    [],
    'all of it is in the log',
  );
  t.same(logs[1], logs[0]);
  t.same(logs[2], logs[0]);
});

test('raft on threads: a leader cut off with a minority commits nothing', async (t) => {
  const raft = await five;
  for (;;) {
    const { node: old, term } = await currentLeader(raft);
    const [friend, ...majority] = others(raft, old) as [string, ...string[]];
    raft.network.partition([[old, friend], majority]);
    const placed = await raft.start(old, 'of the minority');
    const next = await raft.leader({ newerThan: term });
    t.ok(majority.includes(next), 'the majority has elected a leader');
    const { index } = await raft.submit('of the majority');
    const { commitIndex } = await raft.status(old);
    t.ok(commitIndex < index, 'the old leader does not know');
    raft.network.heal();
    // If the machine stalled for an election timeout, the leader has already stepped down.
    if (!placed.isLeader) continue;
    t.equal(await raft.settled({ node: old, ...placed }), 'lost');
    break;
  }
  const log = await commandsOf(raft, await raft.leader(), 'of the majority');
  for (const node of raft.nodes) t.same(await commandsOf(raft, node, 'of the majority'), log, node);
  t.notOk(log.includes('of the minority'));
});

test('raft on threads: a leader that cannot receive, or cannot send, is replaced', async (t) => {
  const raft = await five;
  for (const direction of ['in', 'out'] as const) {
    const { node: old, term } = await currentLeader(raft);
    for (const other of others(raft, old)) {
      if (direction === 'in') raft.network.cut(other, old);
      else raft.network.cut(old, other);
    }
    t.not(await raft.leader({ newerThan: term }), old, `cut ${direction}`);
    await raft.submit(`cut ${direction}`);
    raft.network.heal();
    const log = await commandsOf(raft, old, `cut ${direction}`);
    t.ok(log.includes(`cut ${direction}`), 'it follows again');
  }
});

test('raft on threads: a paused leader is replaced, and then becomes a follower', async (t) => {
  const raft = await five;
  const { node: old, term } = await currentLeader(raft);
  await raft.pause(old);
  t.not(await raft.leader({ newerThan: term }), old, 'another leads');
  await raft.submit('meanwhile');
  await raft.resume(old);
  t.equal((await commandsOf(raft, old, 'meanwhile')).at(-1), 'meanwhile');
});

test('raft on threads: snapshots shorten the log; nodes restart from them and are sent them', async (t) => {
  const dataDir = t.testdir();
  const raft = await system(t, { nodes: 3, dataDir });
  await Promise.all(Array.from({ length: 100 }, (_, i) => raft.submit(`${i}`)));
  const { index } = await raft.submit('last');
  // A follower that lags would have a short log, or receive the leader's snapshot.
  for (const node of raft.nodes) await commandsOf(raft, node, 'last');
  const sizes = await Promise.all(raft.nodes.map((node) => raft.persistBytes(node)));
  for (const node of raft.nodes) {
    await raft.snapshot(node, index, bytesOf(`state of ${index}`));
    const { snapshotIndex, firstIndex, persistBytes } = await raft.status(node);
    t.same([snapshotIndex, firstIndex], [index, index + 1], node);
    t.ok(persistBytes < Math.min(...sizes), 'the log has become smaller');
  }
  const [node] = raft.nodes as [string];
  await t.rejects(raft.snapshot(node, index + 1000, bytesOf('?')), { code: 'USAGE' });
  const { index: behind } = await raft.submit('behind it');
  await raft.kill(node);
  await raft.restart(node);
  const wanted = [`snapshot state of ${index}`, 'behind it'];
  t.same(await commandsOf(raft, node, 'behind it'), wanted, 'restarted');

  await raft.addNode('late');
  t.same(await raft.changeMembership({ voters: [...others(raft)], learners: [] }), { ok: true });
  t.same(
    await commandsOf(raft, 'late', 'behind it'),
    wanted,
    'the snapshot is sent to an empty node',
  );
  const { snapshotIndex } = await raft.status('late');
  t.equal(snapshotIndex, index);
  const skipped: string[] = [];
  for await (const item of raft.applied(node, { from: behind })) {
    skipped.push(item.type === 'entry' && item.command !== null ? textOf(item.command) : item.type);
    if (item.index >= behind) break;
  }
  t.same(skipped, ['behind it'], 'a stream starts at the requested index');
  await raft.close();
  const again = await system(t, { nodes: ['late', 'n1', 'n2', 'n3'], dataDir });
  t.same(await commandsOf(again, 'late', 'behind it'), wanted, 'from its own disk');
});

test('raft on threads: members are replaced one by one, including the leader', async (t) => {
  const raft = await system(t, { nodes: 3, dataDir: t.testdir() });
  await raft.submit('of three');
  await Promise.all(['m1', 'm2', 'm3'].map((name) => raft.addNode(name)));
  const members = ['m1', 'm2', 'm3'];
  t.same(await raft.changeMembership({ voters: members, learners: [] }), { ok: true });
  for (const node of ['n1', 'n2', 'n3']) await raft.removeNode(node);
  const leader = await raft.leader();
  t.ok(members.includes(leader), `${leader} leads`);
  await raft.submit('of three others');
  for (const node of members) {
    t.same(await commandsOf(raft, node, 'of three others'), ['of three', 'of three others'], node);
  }
  const [target] = others(raft, leader) as [string];
  do t.same(await raft.transferLeadership(target), { ok: true });
  while ((await raft.leader()) !== target);
  t.same(await raft.transferLeadership(await raft.leader()), { ok: true }, 'it leads already');
  t.match(await raft.transferLeadership('n1'), { ok: false, error: 'invalid' });
});

test('raft on threads: each node runs a service that takes its own snapshots', async (t) => {
  const root = t.testdir({ data: {}, reports: {} });
  const dataDir = join(root, 'data');
  const folder = join(root, 'reports');
  const service = { module: SUM, input: { folder, snapshotEvery: 10 } };
  const raft = await system(t, { nodes: 3, dataDir, service });
  await Promise.all(Array.from({ length: 99 }, (_, i) => raft.submit(String(i + 1))));
  const { index } = await raft.submit('100');
  for (const node of raft.nodes) {
    for await (const item of raft.applied(node)) if (item.index >= index) break;
  }
  await raft.close();
  const reports = (): SumReport[] =>
    ['n1', 'n2', 'n3'].map((node) =>
      JSON.parse(readFileSync(join(folder, `${node}.json`), 'utf8')),
    );
  t.same(
    reports().map(({ sum }) => sum),
    [5050, 5050, 5050],
  );
  const again = await system(t, { nodes: 3, dataDir, service });
  const last = await again.submit('1000');
  for (const node of again.nodes) {
    for await (const item of again.applied(node)) if (item.index >= last.index) break;
  }
  await again.close();
  for (const { sum, applied, restored } of reports()) {
    t.equal(sum, 6050);
    t.ok((restored[0] ?? 0) > 80, 'it was given its last snapshot');
    t.ok(applied < 30, 'and only the later entries');
  }
});

test('raft on threads: an unread stream blocks nothing, and later gets a snapshot', async (t) => {
  const raft = await system(t, { nodes: 1, dataDir: t.testdir() });
  const stream = raft.applied('n1');
  t.match(await stream.next(), { value: { type: 'entry', index: 1, command: null } });
  const command = new Uint8Array(100_000).fill(120);
  let index = 0;
  for (let i = 0; i < 60; i++) ({ index } = await raft.submit(command));
  await raft.snapshot('n1', index, bytesOf('all of it'));
  let entryCount = 0;
  for await (const item of stream) {
    if (item.type === 'snapshot') {
      t.same([item.index, textOf(item.bytes)], [index, 'all of it']);
      break;
    }
    entryCount++;
  }
  t.ok(entryCount > 0 && entryCount < 30, `${entryCount} entries were on their way`);
  t.match(await stream.next(), { done: true }, 'it was ended by leaving the loop');
});

test('raft on threads: invalid calls fail with an error code', async (t) => {
  const start = RaftCluster.start;
  await t.rejects(start({ nodes: 0, memory: true }), { code: 'USAGE' });
  await t.rejects(start({ nodes: ['a', 'a'], memory: true }), { code: 'USAGE' });
  await t.rejects(start({ nodes: 1, electionMs: [50, 20], memory: true }), { code: 'USAGE' });
  await t.rejects(start({ nodes: 1, heartbeatMs: 500, memory: true }), { code: 'USAGE' });
  await t.rejects(start({ nodes: 1, memory: true, dataDir: t.testdir() }), { code: 'USAGE' });
  const missing = new URL('./no-such-service.js', import.meta.url);
  await t.rejects(start({ nodes: 1, memory: true, service: { module: missing } }), { code: 'APP' });
  const none = { module: SUM, exportName: 'none' };
  await t.rejects(start({ nodes: 1, memory: true, service: none }), { code: 'APP' });

  const dataDir = t.testdir();
  const raft = await system(t, { nodes: 2, dataDir });
  await t.rejects(start({ nodes: 2, dataDir }), { code: 'DATA_LOCKED' });
  await t.rejects(raft.kill('n9'), { code: 'NO_SUCH_ACTOR' });
  await t.rejects(raft.addNode('n1'), { code: 'NAME_IN_USE' });
  await t.rejects(raft.changeMembership({ voters: ['n9'], learners: [] }), {
    code: 'NO_SUCH_ACTOR',
  });
  t.match(await raft.changeMembership({ voters: [], learners: [] }), {
    ok: false,
    error: 'invalid',
  });
  await raft.kill('n2');
  const leaderless = raft.submit('of one of two', { timeoutMs: 300 });
  await t.rejects(leaderless, { code: 'TIMEOUT' }, 'a majority is missing');
  await raft.close();
  await t.rejects(raft.leader(), { code: 'CLOSED' });
  t.throws(() => raft.applied('n1'), { code: 'CLOSED' });
  await t.rejects(start({ nodes: 3, dataDir }), { code: 'USAGE' }, 'it has two nodes');
});
