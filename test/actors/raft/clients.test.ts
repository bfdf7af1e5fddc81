/** Every field has a different value, so that a codec which confuses two fields fails. */
import { test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import * as clients from '../../../actors/raft/clients.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';

const MEMBERS = { voters: ['a', 'b'], learners: ['c'] };

test('raft clients: a status survives a round trip', async (t) => {
  const status = {
    id: 'a',
    currentTerm: 3,
    isLeader: false,
    leader: 'b',
    firstIndex: 4,
    snapshotIndex: 5,
    commitIndex: 6,
    lastIndex: 7,
    lastTerm: 2,
    isOutdated: false,
    configuration: simpleConfiguration(MEMBERS),
  };
  for (const it of [status, { ...status, leader: null, isOutdated: true }]) {
    t.strictSame(clients.decodeStatus(clients.encodeStatus(it, 8)), { ...it, persistBytes: 8 });
  }
});

test('raft clients: every result survives a round trip', async (t) => {
  const refusal = { error: 'busy', leader: 'b' } as const;
  const admitted = { isLeader: true, term: 2, index: 3 } as const;
  for (const it of [admitted, { isLeader: false, term: 2, ...refusal }] as const) {
    t.strictSame(clients.decodeProposeResult(clients.encodeProposeResult(it)), it);
  }
  for (const it of [
    { ok: true, index: 3 },
    { ok: false, ...refusal },
  ] as const) {
    t.strictSame(clients.decodeReadResult(clients.encodeReadResult(it)), it);
  }
  for (const it of [{ ok: true }, { ok: false, detail: 'why', ...refusal }] as const) {
    t.strictSame(clients.decodeAdminResult(clients.encodeAdminResult(it)), it);
  }
});

test('raft clients: an admin request becomes an event with the same fields', async (t) => {
  const requests: clients.AdminRequest[] = [
    { type: 'status' },
    { type: 'transfer', target: 'b' },
    { type: 'change', membership: MEMBERS },
    { type: 'change', membership: { ...MEMBERS, epoch: 4 } },
  ];
  for (const request of requests) {
    const envelope = {
      from: 'admin',
      correlation: 7,
      payload: clients.encodeAdminRequest(request),
    };
    t.strictSame(clients.decodeAdminRequest(envelope as Envelope, 9), {
      ...request,
      type: `${request.type}Requested`,
      now: 9,
      waiter: { client: 'admin', correlation: 7 },
    });
  }
});
