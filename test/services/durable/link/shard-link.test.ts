/** The requests that a host sends to its shards: polls, syncs, deliveries and flushes. */
import { test } from 'tap';
import {
  ALL_INBOXES,
  DELIVER,
  FLUSH,
  LEAVE,
  PEEK,
  shardOf,
  TRACKED_POLL,
  TRACKED_SYNC,
  type View,
} from '../../../../actors/durable/protocol.js';
import { instanceRef } from '../../../../src/entry/durable.js';
import {
  deploy,
  GO,
  HEARTBEAT_MS,
  LEASE_MS,
  loseRequests,
  note,
  notesOf,
  storedView,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

const { createMachine, sendTo } = untyped;

const SHARDS = 3;
const DESTINATION = shardOf('m/1', SHARDS);
const SENDER = [...'23456789'].find((id) => shardOf(`m/${id}`, SHARDS) !== DESTINATION) as string;
const SOURCE = shardOf(`m/${SENDER}`, SHARDS);
const machine = createMachine({
  on: { post: { actions: sendTo(instanceRef('m', '1'), GO) }, go: { actions: note } },
});

/** `post` sends a message between two shards, and `link` leads to its destination. */
async function start() {
  const cluster = new TestCluster(SHARDS);
  const process = await deploy(cluster, machine);
  const ref = await process.create('1');
  const sender = await process.create(SENDER);
  const codes: number[] = [];
  const lost = new Set<number>();
  loseRequests(process, 'request', (code) => codes.push(code) > 0 && lost.has(code));
  const link = process.backend.host.link(DESTINATION);
  const flushed: string[] = [];
  return {
    cluster,
    process,
    ref,
    link,
    lost,
    flushed,
    post: () => sender.send({ type: 'post' }),
    flush: (micros: number) =>
      link.flush.upTo(micros, (isRecent) => flushed.push(`${micros} ${isRecent}`)),
    sent: ({ code }: { code: number }) => codes.filter((it) => it === code).length,
    outbox: () =>
      cluster.store.ask(SOURCE, PEEK, { destination: DESTINATION, next: 0 }).transfer.messages,
  };
}

test('an idle host only polls, with one request in flight per shard', async (t) => {
  const { cluster, process, sent } = await start();
  await cluster.advance(2 * HEARTBEAT_MS);
  t.equal(sent(TRACKED_POLL), 2 * SHARDS);
  process.disconnect();
  await cluster.advance(3 * HEARTBEAT_MS);
  t.equal(sent(TRACKED_POLL), 3 * SHARDS);
  await process.close();
  t.same([sent(TRACKED_SYNC), sent(LEAVE)], [0, 0]);
});

test('a host renews its lease only while it has a subscriber', async (t) => {
  const { cluster, process, ref, link, sent } = await start();
  const subscription = ref.subscribe(() => {});
  await cluster.advance(LEASE_MS);
  subscription.unsubscribe();
  await cluster.advance(LEASE_MS - HEARTBEAT_MS - 1);
  t.same([link.hasLease, link.term], [true, 0]);
  await cluster.advance(1);
  t.same([link.hasLease, link.term], [false, 1], 'the host gives it up before the shard does');
  await cluster.advance(LEASE_MS);
  await process.close();
  t.same([link.term, sent(TRACKED_SYNC), sent(LEAVE)], [1, 5, 1]);
});

test('a link syncs at the earliest time that work is due', async (t) => {
  const { cluster, link, sent } = await start();
  await cluster.advance(LEASE_MS);
  for (const round of [0, 1]) {
    for (const micros of [300_000, 99_001, 200_000]) link.syncIn(micros);
    await cluster.advance(99);
    t.equal(sent(TRACKED_SYNC), round);
    await cluster.advance(1);
    t.equal(sent(TRACKED_SYNC), round + 1);
  }
  link.syncIn(3_000 * HEARTBEAT_MS);
  await cluster.advance(LEASE_MS);
  t.equal(sent(TRACKED_SYNC), 2);
});

test('a wait for notices ends with a later successful sync, or with close()', async (t) => {
  const { cluster, process, link, lost, sent } = await start();
  const syncs: number[] = [];
  const fetch = () => link.fetchNotices(() => syncs.push(sent(TRACKED_SYNC)));
  for (let left = 3; left > 0; left--) fetch();
  await cluster.advance();
  lost.add(TRACKED_SYNC.code);
  fetch();
  await cluster.advance();
  lost.clear();
  await cluster.advance(2 * HEARTBEAT_MS);
  t.same(syncs.splice(0), [1, 2, 2, 4]);
  fetch();
  await Promise.all([process.close(), cluster.advance()]);
  t.same(syncs, [5]);
  fetch();
  await cluster.advance();
  t.same(syncs, [5, 5]);
});

test('a message leaves its outbox only when an inbox has accepted it', async (t) => {
  const { cluster, process, post, outbox, sent } = await start();
  await Promise.all([post(), cluster.advance()]);
  t.same(outbox(), []);
  cluster.limits = { 'durable.inboxesBytes': -1 };
  await Promise.all([post(), cluster.advance()]);
  t.same([outbox().length, sent(DELIVER)], [1, 2]);
  cluster.limits = {};
  await cluster.advance(LEASE_MS + HEARTBEAT_MS);
  t.same([outbox(), await notesOf(process)], [[], ['go', 'go']]);
});

test('a flush delivers all transfers, and ends although a request fails', async (t) => {
  for (const [{ code }, delivered] of [
    [DELIVER, 3],
    [FLUSH, 0],
    [PEEK, 0],
  ] as const) {
    const { cluster, lost, post, flush, flushed } = await start();
    cluster.limits = { 'durable.transferBytes': 1 };
    lost.add(TRACKED_SYNC.code).add(code);
    await Promise.all([post(), post(), post()]);
    flush(10);
    await cluster.advance();
    t.same([storedView(cluster).inbox.length, flushed], [delivered, ['10 true']]);
  }
});

test('a flush does not chase the messages that are sent after its start', async (t) => {
  const { cluster, process, lost, post, flush, flushed, sent } = await start();
  lost.add(TRACKED_SYNC.code);
  await post();
  process.disconnect(DESTINATION);
  flush(10);
  await cluster.advance();
  await post();
  process.reconnect();
  await cluster.advance();
  t.same([storedView(cluster).inbox.length, flushed, sent(DELIVER)], [1, ['10 true'], 0]);
});

test('timers share a flush unless they became due after its start', async (t) => {
  const { cluster, flush, flushed, sent } = await start();
  for (const micros of [10, 30, 10, 20, 5]) flush(micros);
  await cluster.advance(LEASE_MS);
  flush(30);
  t.same(flushed, ['10 true', '10 true', '5 true', '30 true', '20 true', '30 false']);
  t.equal(sent(PEEK), 2 * SHARDS);
});

test('a flush covers only the views after its end, and later timers only briefly', async (t) => {
  const { cluster, link, flush } = await start();
  const settled = () =>
    [1_000, 1_001, 75_009, 75_010].map((nowMicros) =>
      link.flush.settledMicros({ nowMicros } as View),
    );
  t.same(settled(), [0, 0, 0, 0]);
  flush(10);
  await cluster.advance();
  t.same(settled(), [0, 1_001, 75_009, 10]);
});

test('only one flush waits for an unavailable shard, for half a lease', async (t) => {
  const { cluster, process, flush, flushed, sent } = await start();
  process.disconnect(SOURCE);
  for (const micros of [10, 20]) flush(micros);
  await cluster.advance(LEASE_MS / 2 - 1);
  t.same(flushed, []);
  await cluster.advance(1);
  t.same(flushed, ['10 true', '20 true']);
  process.reconnect();
  const before = sent(PEEK);
  await cluster.advance();
  flush(30);
  await cluster.advance();
  t.equal(sent(PEEK) - before, SHARDS, 'the shard is read again once it has replied');
});

test('a host learns of full inboxes from polls and from syncs', async (t) => {
  const { cluster, ref, link } = await start();
  cluster.limits = { 'durable.flushedInboxesBytes': 0 };
  await cluster.advance(HEARTBEAT_MS);
  t.same(link.full, [ALL_INBOXES]);
  ref.subscribe(() => {});
  cluster.limits = {};
  await cluster.advance(HEARTBEAT_MS);
  t.same(link.full, []);
});
