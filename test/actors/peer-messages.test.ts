/**
 * Messages from peers are untrusted. Any bytes sent as a Raft or state machine message are either
 * rejected as malformed or decode to valid fields (S28, S30). `wire.test.ts` covers MapReduce.
 */

import { test } from 'tap';
import { concatenate } from '../../actors/codec/bytes.js';
import { MalformedMessage } from '../../actors/codec/fields.js';
import type { Encodable } from '../../actors/codec/positional.js';
import { packEntries } from '../../actors/log-cache.js';
import type { MessageKind } from '../../actors/message-kinds.js';
import * as clients from '../../actors/raft/clients.js';
import { ownEntry, packCommands } from '../../actors/raft/entries.js';
import { headerOf } from '../../actors/raft/framing.js';
import { decodeMessage, encodeMessage } from '../../actors/raft/wire.js';
import { encodeShortageReport, ShortageReports } from '../../actors/rsm/shortage.js';
import * as rsm from '../../actors/rsm/wire.js';
import { simpleConfiguration } from '../../machines/raft/configuration.js';
import { damaged, mistyped, replaced } from './corruption.js';

type Kind = Extract<MessageKind, `raft${string}` | `rsm${string}`>;

interface Sample {
  readonly bytes: Uint8Array;
  readonly read: (bytes: Uint8Array) => unknown;
  /** Where it is a header and what follows it. */
  readonly parts?: readonly [fields: Encodable, rest: Uint8Array];
  /** No MessagePack, or anything at all. */
  readonly isPlain?: boolean;
}

const MEMBERS = simpleConfiguration({ voters: ['a', 'b', 'c'], learners: ['d'] });
const NAMES: Encodable = [['a', 'b', 'c'], [], ['d'], []];
const ENTRIES = concatenate([
  packCommands([Uint8Array.of(1, 2)]),
  packEntries([ownEntry(MEMBERS)]),
]);

function ofPeer(kind: Kind, message: Parameters<typeof encodeMessage>[0]): Sample {
  const read = (payload: Uint8Array) => decodeMessage({ kind, from: 'a', payload }, 9);
  return { bytes: encodeMessage(message), read };
}

function withRest(kind: Kind, fields: Encodable, rest: Uint8Array): Sample {
  const read = (payload: Uint8Array) => decodeMessage({ kind, from: 'a', payload }, 9);
  return { bytes: concatenate([headerOf(fields), rest]), read, parts: [fields, rest] };
}

const asked = (payload: Uint8Array) => {
  const envelope = { kind: 'raftAdmin', from: 'x', to: 'a', rpc: 'request' } as const;
  return clients.decodeAdminRequest({ ...envelope, correlation: 1, incarnation: 1, payload }, 9);
};
const membership = { voters: ['a', 'b'], learners: ['c'] };
const vote = { term: 3, lastIndex: 7, lastTerm: 2, isTransfer: false } as const;
const failed = { term: 3, round: 4, matchIndex: 9, rejectedIndex: 8, conflictIndex: 7 } as const;
const status = {
  ...{ id: 'a', currentTerm: 3, isLeader: true, leader: 'a', commitIndex: 4, lastIndex: 5 },
  ...{ firstIndex: 1, snapshotIndex: 0, lastTerm: 3, configuration: MEMBERS },
};
const plain = (bytes: Uint8Array, read: Sample['read']): Sample => ({ bytes, read, isPlain: true });
const anything = plain(Uint8Array.of(1, 2, 3), () => undefined);
const batch = rsm.encodeCommands({ session: 7, first: 5, commands: [[5, Uint8Array.of(1, 2)]] });

/** A kind that is not here does not compile. */
const SAMPLES: Readonly<Record<Kind, readonly Sample[]>> = {
  raftPreVote: [ofPeer('raftPreVote', { type: 'preVote', ...vote })],
  raftPreVoteResult: [
    ofPeer('raftPreVoteResult', { type: 'preVoteResult', term: 3, isGranted: true }),
  ],
  raftVote: [ofPeer('raftVote', { type: 'requestVote', ...vote })],
  raftVoteResult: [ofPeer('raftVoteResult', { type: 'voteResult', term: 3, isGranted: false })],
  raftAppend: [
    withRest(
      'raftAppend',
      [
        4,
        10,
        2,
        8,
        5,
        [
          [3, 1],
          [4, 1],
        ],
      ],
      ENTRIES,
    ),
  ],
  raftAppendResult: [true, false].map((isSuccess) =>
    ofPeer('raftAppendResult', { type: 'appendResult', ...failed, isSuccess, conflictTerm: 2 }),
  ),
  raftSnapshot: [withRest('raftSnapshot', [4, 5, 10, 3, NAMES, 0, true], Uint8Array.of(1, 2))],
  raftSnapshotResult: [
    ofPeer('raftSnapshotResult', {
      ...{ type: 'snapshotResult', term: 3, round: 4, lastIndex: 5, nextOffset: 6, isDone: true },
    }),
  ],
  raftTimeoutNow: [ofPeer('raftTimeoutNow', { type: 'timeoutNow', term: 3 })],
  raftSleep: [ofPeer('raftSleep', { type: 'sleep', term: 3, lastIndex: 4 })],
  // The service reads the command, and the request for a read is empty.
  raftPropose: [anything],
  raftRead: [anything],
  raftProposeResult: [
    { isLeader: true, term: 3, index: 4 } as const,
    { isLeader: false, term: 3, error: 'busy', leader: null } as const,
  ].map((it) => ({
    bytes: clients.encodeProposeResult(it),
    read: clients.decodeProposeResult,
  })),
  raftReadResult: [
    { ok: true, index: 4 } as const,
    { ok: false, error: 'notLeader', leader: 'b' } as const,
  ].map((it) => ({ bytes: clients.encodeReadResult(it), read: clients.decodeReadResult })),
  raftAdmin: [
    { type: 'status' } as const,
    { type: 'transfer', target: 'b' } as const,
    { type: 'change', membership } as const,
  ].map((it) => ({ bytes: clients.encodeAdminRequest(it), read: asked })),
  raftAdminResult: [
    { bytes: clients.encodeStatus(status, 100), read: clients.decodeStatus },
    {
      bytes: clients.encodeAdminResult({ ok: false, error: 'busy', leader: null, detail: 'x' }),
      read: clients.decodeAdminResult,
    },
  ],
  rsmSubmit: [batch, rsm.encodeOpenSession(), rsm.encodeTime()].map((it) =>
    plain(it, rsm.checkEntry),
  ),
  rsmRead: [plain(rsm.encodeQueries([Uint8Array.of(1, 2)]), rsm.decodeQueries)],
  rsmShortage: [
    plain(encodeShortageReport({ resource: 'disk', isSevere: true }), (bytes) => {
      const reports = new ShortageReports();
      reports.receive('a', bytes, 0);
      return reports.worstAt(0);
    }),
  ],
  rsmResult: [
    plain(rsm.encodeResults([Uint8Array.of(1), undefined]), rsm.decodeAnswer),
    plain(rsm.encodeRefused('notLeader', 'n2'), rsm.decodeAnswer),
  ],
};

function* hostile({ bytes, parts, isPlain }: Sample): Generator<Uint8Array> {
  yield* damaged(bytes);
  if (isPlain === true) return;
  if (parts === undefined) yield* mistyped(bytes);
  else for (const fields of replaced(parts[0])) yield concatenate([headerOf(fields), parts[1]]);
}

/** Counts and indices are whole and not negative, and nothing is missing. */
function isSound(value: unknown): boolean {
  if (typeof value === 'number') return Number.isSafeInteger(value) && value >= 0;
  if (typeof value !== 'object') return typeof value === 'string' || typeof value === 'boolean';
  if (value === null || value instanceof Uint8Array) return true;
  return Object.values(value).every((it) => it === undefined || isSound(it));
}

test('peers: any input is either rejected as malformed or has valid fields', (t) => {
  for (const [kind, samples] of Object.entries(SAMPLES)) {
    for (const sample of samples) {
      t.ok(isSound(sample.read(sample.bytes) ?? 0), `${kind} is read`);
      for (const bytes of hostile(sample)) {
        try {
          const got = sample.read(bytes);
          if (got !== undefined && !isSound(got)) t.fail(`${kind}: ${JSON.stringify(got)}`);
        } catch (error) {
          if (!(error instanceof MalformedMessage)) t.fail(`${kind}: ${error}`);
        }
      }
    }
  }
  t.end();
});
