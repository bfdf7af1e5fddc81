import { test } from 'tap';
import { encodeGet } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LogCache } from '../../../actors/log-cache.js';
import type { Envelope, Outgoing } from '../../../actors/ports.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { DEFAULT_RSM_OPTIONS, Rsm } from '../../../actors/rsm/rsm.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { decodeAnswer, encodeQueries } from '../../../actors/rsm/wire.js';
import type { RaftEvent } from '../../../machines/raft/messages.js';

const HOUR = 3_600_000_000;

test('rsm: a read that arrives as the leader steps down is refused once', (t) => {
  const sent: Outgoing[] = [];
  const replicated = new Replicated(new KvMachine(), new Sessions(HOUR));
  const host = { log: new LogCache(), complete: () => {}, snapshot: () => false };
  const rsm = new Rsm(replicated, DEFAULT_RSM_OPTIONS, host);
  rsm.begin({ send: (message) => sent.push(message) });
  rsm.elected(1);
  const head = { from: 'client', to: 'a', kind: 'rsmRead', rpc: 'request' } as const;
  const payload = encodeQueries([encodeGet('k')]);
  const envelope: Envelope = { ...head, correlation: 7, incarnation: 1, payload };
  const events: RaftEvent[] = [];
  const ports = { logger: { log: () => {} }, timers: { set: () => {}, cancel: () => {} } };
  rsm.receive([{ type: 'message', envelope }], { now: 1, draw: () => 0 }, ports, events);
  // A message from the next leader arrived in the same turn and is handled first.
  rsm.resigned();
  const [asked] = events;
  if (asked?.type !== 'readsRequested') throw new Error('no read was asked for');
  const { waiters } = asked;
  const refusal = { request: 'read', error: 'notLeader', term: 2, leader: 'b' } as const;
  rsm.refused({ type: 'refuse', waiters, ...refusal });
  t.same(
    sent.map(({ to, correlation }) => [to, correlation]),
    [['client', 7]],
  );
  t.equal(decodeAnswer(sent[0]?.payload as Uint8Array).status, 'notLeader');
  t.end();
});
