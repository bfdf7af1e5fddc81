import { test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import { appendHeader, decodeMessage, snapshotHeader } from '../../../actors/raft/wire.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { RaftBackpressure } from '../../../src/runtime/gateway/raft-backpressure.js';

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
  return { ...lanes, clock, send };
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
