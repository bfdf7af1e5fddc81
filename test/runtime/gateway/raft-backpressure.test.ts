import { test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import { appendHeader, decodeMessage, snapshotHeader } from '../../../actors/raft/wire.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { RaftBackpressure } from '../../../src/runtime/gateway/raft-backpressure.js';
import { TICK_MS } from '../../../src/runtime/gateway/watch.js';

const MIB = 2 ** 20;

class StillLane {
  readonly got: Envelope[] = [];
  takenBytes = 0;
  settledBytes = 0;

  send(message: Envelope): void {
    this.got.push(message);
    this.takenBytes += message.payload.byteLength;
  }
}

function link() {
  const lanes = { control: new StillLane(), log: new StillLane(), bulk: new StillLane() };
  const clock = { now: 0 };
  const relief = new RaftBackpressure(lanes, () => clock.now);
  const send = (kind: Envelope['kind'], payload: Uint8Array, to = 'one'): void => {
    const head = { from: 'leader', to, rpc: 'none', incarnation: 1, correlation: 0 } as const;
    relief.send({ ...head, kind, payload }, head.from, to);
  };
  return { ...lanes, clock, send, tick: () => relief.tick() };
}

test('backpressure: a liveness message overtakes a heartbeat that is queued behind much data', (t) => {
  const { control, log, clock, send } = link();
  const where = { prevIndex: 9, prevTerm: 3, commitIndex: 8, first: 10, last: 9, runs: [] };
  const beat = appendHeader({ type: 'replicate', to: '', term: 3, round: 7, ...where });
  send('raftAppend', beat);
  t.same(control.got, [], 'not on a free link');
  send('custom', new Uint8Array(2 ** 20));
  for (const to of ['one', 'one', 'two']) send('raftAppend', beat, to);
  clock.now += 100_000;
  send('raftAppend', beat);
  t.same(
    control.got.map(({ to }) => to),
    ['one', 'two', 'one'],
  );
  const nothing = { prevIndex: 0, commitIndex: 0, round: 0, count: 0 };
  t.has(decodeMessage(control.got[0] as Envelope, 0), { term: 3, ...nothing });
  send('raftAppend', Uint8Array.of(9), 'three');
  t.equal(log.got.length, 7, 'all keep their place, also one that is malformed');
  t.end();
});

test('backpressure: a snapshot chunk is resent only if it is no longer in flight', (t) => {
  const { bulk, send } = link();
  const of = { term: 1, configuration: simpleConfiguration({ voters: ['leader'], learners: [] }) };
  let round = 0;
  const passes = (offset: number, to = 'one'): boolean => {
    const piece = { to, term: 1, round: ++round, lastIndex: 5, offset };
    send('raftSnapshot', snapshotHeader({ type: 'sendSnapshot', ...piece }, of, false), to);
    return bulk.got.pop() !== undefined;
  };
  t.same(
    [passes(0), passes(0), passes(0, 'two'), passes(9), passes(9)],
    [true, false, true, true, false],
  );
  bulk.settledBytes = bulk.takenBytes;
  t.ok(passes(9));
  t.end();
});

function chunkAt(offset: number): Uint8Array {
  const of = { term: 1, configuration: simpleConfiguration({ voters: ['leader'], learners: [] }) };
  const piece = { to: '', term: 1, round: 1, lastIndex: 5, offset };
  const header = snapshotHeader({ type: 'sendSnapshot', ...piece }, of, false);
  return Buffer.concat([header, new Uint8Array(MIB)]);
}

test('backpressure: the snapshots to a server share 8 MiB/s, and take turns', (t) => {
  const { bulk, send, tick } = link();
  const followers = ['one', 'two', 'three', 'four', 'five'];
  for (const to of followers) send('raftSnapshot', chunkAt(0), to);
  const ticks = 20;
  let answered = 0;
  for (let left = ticks; left > 0; left--) {
    // Each follower acknowledges its chunk at once, and the leader sends the next one.
    for (; answered < bulk.got.length && answered < 100; answered++) {
      send('raftSnapshot', chunkAt((answered + 1) * MIB), bulk.got[answered]?.to);
    }
    if (left > 1) tick();
  }
  t.ok(Math.abs(bulk.got.length - (8 * ticks * TICK_MS) / 1000) <= 1, `${bulk.got.length} MiB`);
  const counts = followers.map((name) => bulk.got.filter(({ to }) => to === name).length);
  t.ok(Math.max(...counts) - Math.min(...counts) <= 1, counts.join());
  t.end();
});

test('backpressure: large replies neither wait for the rate limit nor count toward it', (t) => {
  const { bulk, send, tick } = link();
  const kindsSent = () => bulk.got.splice(0).map(({ kind }) => kind);
  send('rsmResult', new Uint8Array(16 * MIB));
  for (let n = 0; n < 4; n++) send('raftSnapshot', chunkAt(n * MIB));
  t.same(kindsSent(), ['rsmResult', 'raftSnapshot', 'raftSnapshot', 'raftSnapshot']);
  send('rsmResult', new Uint8Array(MIB));
  t.same(kindsSent(), ['rsmResult']);
  tick();
  t.same(kindsSent(), ['raftSnapshot']);
  t.end();
});

test('backpressure: only the replies of replicas change their lane with their size', (t) => {
  const { log, bulk, send } = link();
  send('rsmResult', new Uint8Array(64 * 1024));
  for (const kind of ['custom', 'rsmSubmit', 'raftAppend'] as const)
    send(kind, new Uint8Array(MIB));
  t.equal(log.got.length, 4);
  t.same(bulk.got, []);
  t.end();
});
