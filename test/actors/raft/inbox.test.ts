/** The inbox batches the inputs of a turn. It must neither lose, repeat nor reorder a proposal. */
import { test } from 'tap';
import { forEachPacked } from '../../../actors/log-cache.js';
import type { Input } from '../../../actors/ports.js';
import type { Caller } from '../../../actors/raft/clients.js';
import { commandOf } from '../../../actors/raft/entries.js';
import { eventsOf } from '../../../actors/raft/inbox.js';

const MEBIBYTE = 1024 * 1024;

function request(kind: 'raftPropose' | 'raftRead', correlation: number, sizeBytes = 0): Input {
  const payload = new Uint8Array(sizeBytes).fill(correlation);
  const route = { from: 'client', to: 'node', rpc: 'request', incarnation: 1 } as const;
  return { type: 'message', envelope: { ...route, kind, correlation, payload } };
}

function eventsOfTurn(inputs: readonly Input[]) {
  return eventsOf(inputs, { now: 0, draw: () => 0 }, { logger: { log: () => {} } });
}

/** Proposes commands 1, 2, … of these sizes. Returns the commands of each `propose` event. */
function batchesOf(sizes: readonly number[]) {
  const inputs = sizes.map((sizeBytes, at) => request('raftPropose', at + 1, sizeBytes));
  return eventsOfTurn(inputs).map((event) => {
    if (event.type !== 'propose') throw new Error(`unexpected event ${event.type}`);
    const commands: (number | undefined)[] = [];
    forEachPacked(event.entries, (entry) => void commands.push(commandOf(entry)?.at(-1)));
    const callers = event.waiters.map((it) => (it as Caller).correlation);
    return { count: event.count, commands, callers };
  });
}

const batch = (...commands: number[]) => ({ count: commands.length, commands, callers: commands });

test('inbox: the small proposals of a turn form one event', async (t) => {
  t.strictSame(batchesOf([1, 100, 1]), [batch(1, 2, 3)]);
});

test('inbox: over 4 MiB of proposals are split, and each is proposed once', async (t) => {
  const half = 2 * MEBIBYTE;
  t.strictSame(batchesOf([half, half]), [batch(1, 2)], 'the turn ends at the limit');
  t.strictSame(batchesOf([half, half, 1, half, half, 1]), [batch(1, 2), batch(3, 4, 5), batch(6)]);
  t.strictSame(batchesOf([5 * MEBIBYTE, 1]), [batch(1), batch(2)], 'one oversized proposal');
});

test('inbox: the reads of a turn form one event, after the proposals', async (t) => {
  const inputs = [request('raftRead', 1), request('raftPropose', 2), request('raftRead', 3)];
  const events = eventsOfTurn(inputs).map((it) => [it.type, 'waiters' in it && it.waiters.length]);
  t.strictSame(events, [
    ['propose', 1],
    ['readsRequested', 2],
  ]);
});
