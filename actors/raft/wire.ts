/**
 * The wire format of Raft messages. Fields are positional arrays, and entries or snapshot bytes
 * follow a header. Decoders validate every field that the machine relies on, and throw
 * `MalformedMessage`.
 */
import type { Configuration } from '../../machines/raft/configuration.js';
import type { PlainMessage, RaftEffect } from '../../machines/raft/effects.js';
import type { TermCount } from '../../machines/raft/log-metadata.js';
import type { RaftMessage } from '../../machines/raft/messages.js';
import { array, count, flag, MalformedMessage, unpack } from '../codec/fields.js';
import { encode } from '../codec/positional.js';
import type { MessageKind } from '../message-kinds.js';
import type { Envelope } from '../ports.js';
import { fromConfiguration, readEntries, toConfiguration } from './entries.js';
import { headerOf, splitHeader } from './framing.js';

/** The router's message kind for each Raft message type. */
export const KIND_OF = {
  preVote: 'raftPreVote',
  preVoteResult: 'raftPreVoteResult',
  requestVote: 'raftVote',
  voteResult: 'raftVoteResult',
  appendEntries: 'raftAppend',
  appendResult: 'raftAppendResult',
  installSnapshot: 'raftSnapshot',
  snapshotResult: 'raftSnapshotResult',
  timeoutNow: 'raftTimeoutNow',
  sleep: 'raftSleep',
} as const satisfies Record<RaftMessage['type'], MessageKind>;

const TYPE_OF: ReadonlyMap<string, RaftMessage['type']> = new Map(
  Object.entries(KIND_OF).map(([type, kind]) => [kind, type as RaftMessage['type']]),
);

type Replicate = Extract<RaftEffect, { type: 'replicate' }>;

export function encodeMessage(message: PlainMessage): Uint8Array {
  switch (message.type) {
    case 'preVote':
    case 'requestVote':
      return encode([message.term, message.lastIndex, message.lastTerm, message.isTransfer]);
    case 'preVoteResult':
    case 'voteResult':
      return encode([message.term, message.isGranted, ...syncOf(message)]);
    case 'appendResult': {
      const { term, round, isSuccess, matchIndex } = message;
      const fields = [term, round, isSuccess, matchIndex];
      const { rejectedIndex, conflictIndex, conflictTerm } = message;
      if (!isSuccess) fields.push(rejectedIndex, conflictIndex, conflictTerm);
      return encode(fields);
    }
    case 'snapshotResult': {
      const { term, round, lastIndex, nextOffset, isDone } = message;
      return encode([term, round, lastIndex, nextOffset, isDone]);
    }
    case 'timeoutNow':
      return encode([message.term]);
    case 'sleep':
      return encode([message.term, message.lastIndex]);
  }
}

/** `syncMicros` is encoded only if the sender's disk is slow. */
function syncOf({ syncMicros }: { readonly syncMicros?: number }): readonly number[] {
  return syncMicros === undefined ? [] : [syncMicros];
}

/** The header that precedes the entries of an append. */
export function appendHeader(effect: Replicate): Uint8Array {
  const { term, prevIndex, prevTerm, commitIndex, round, runs, lostIndex } = effect;
  const fields = [term, prevIndex, prevTerm, commitIndex, round, runs];
  return headerOf(lostIndex === undefined ? fields : [...fields, lostIndex]);
}

/**
 * Builds a minimal heartbeat with the term of `append`. It has `prevIndex` 0, which matches any
 * log, and confirms no round. It can therefore safely overtake earlier messages.
 */
export function emptyHeartbeat(append: Uint8Array): Uint8Array {
  const [term] = array(splitHeader(append).fields, 6);
  return emptyHeartbeatOf(count(term));
}

export function emptyHeartbeatOf(term: number): Uint8Array {
  return headerOf([term, 0, 0, 0, 0, []]);
}

/** A key that identifies a snapshot chunk. A retransmitted chunk has the same key. */
export function pieceOf(payload: Uint8Array): string {
  const { term, lastIndex, offset } = decodeSnapshot(payload);
  return `${term} ${lastIndex} ${offset}`;
}

/** The header that precedes a snapshot chunk. */
export function snapshotHeader(
  { term, round, lastIndex, offset }: Extract<RaftEffect, { type: 'sendSnapshot' }>,
  snapshot: { readonly term: number; readonly configuration: Configuration },
  isLast: boolean,
): Uint8Array {
  const configuration = fromConfiguration(snapshot.configuration);
  return headerOf([term, round, lastIndex, snapshot.term, configuration, offset, isLast]);
}

/** Decodes a message into a machine event. Returns undefined if it is not a Raft message. */
export function decodeMessage(
  { kind, from, payload }: Pick<Envelope, 'kind' | 'from' | 'payload'>,
  now: number,
): RaftMessage | undefined {
  if (kind === 'raftAppend') return decodeAppend(payload, from, now);
  if (kind === 'raftAppendResult') return appendResult(unpack(payload), from, now);
  const type = TYPE_OF.get(kind) as RareType | undefined;
  return type && decodeRare(type, payload, { from, now });
}

type RareType = Exclude<RaftMessage['type'], 'appendEntries' | 'appendResult'>;

function decodeRare(
  type: RareType,
  payload: Uint8Array,
  head: { readonly from: string; readonly now: number },
): RaftMessage {
  if (type === 'installSnapshot') return { type, ...head, ...decodeSnapshot(payload) };
  const fields = array(unpack(payload), 1);
  const term = count(fields[0]);
  switch (type) {
    case 'preVote':
    case 'requestVote': {
      const [, lastIndex, lastTerm, isTransfer] = array(fields, 4);
      const ends = { lastIndex: count(lastIndex), lastTerm: count(lastTerm) };
      return { type, ...head, term, ...ends, isTransfer: flag(isTransfer) };
    }
    case 'preVoteResult':
    case 'voteResult':
      return {
        type,
        ...head,
        term,
        isGranted: flag(fields[1]),
        ...(fields.length > 2 && { syncMicros: count(fields[2]) }),
      };
    case 'snapshotResult': {
      const [, round, lastIndex, nextOffset, isDone] = array(fields, 5);
      const numbers = { round: count(round), lastIndex: count(lastIndex) };
      return {
        type,
        ...head,
        term,
        ...numbers,
        nextOffset: count(nextOffset),
        isDone: flag(isDone),
      };
    }
    case 'timeoutNow':
      return { type, ...head, term };
    case 'sleep':
      return { type, ...head, term, lastIndex: count(fields[1]) };
  }
}

// Appends and their replies are the hot path, so their events are built without object spreads.

function appendResult(value: unknown, from: string, now: number): RaftMessage {
  const fields = array(value, 4);
  const isSuccess = flag(fields[2]);
  const where = isSuccess ? NOWHERE : array(fields, 7);
  return {
    type: 'appendResult',
    from,
    now,
    term: count(fields[0]),
    round: count(fields[1]),
    isSuccess,
    matchIndex: count(fields[3]),
    rejectedIndex: count(where[4]),
    conflictIndex: count(where[5]),
    conflictTerm: count(where[6]),
  };
}

/** Zeros for the conflict fields, which a successful reply omits. */
const NOWHERE: readonly unknown[] = [0, 0, 0, 0, 0, 0, 0];

function decodeAppend(payload: Uint8Array, from: string, now: number): RaftMessage {
  const { fields, rest } = splitHeader(payload);
  const header = array(fields, 6);
  const term = count(header[0]);
  const prevIndex = count(header[1]);
  const prevTerm = count(header[2]);
  const runs = toRuns(header[5], term);
  const { count: entryCount, configurations } = readEntries(rest, prevIndex + 1);
  if (runs.reduce((sum, run) => sum + run[1], 0) !== entryCount) {
    throw new MalformedMessage(`the term runs do not cover exactly ${entryCount} entries`);
  }
  if (prevTerm > (runs[0]?.[0] ?? term)) {
    throw new MalformedMessage('a term below the one before it');
  }
  const message: RaftMessage = {
    type: 'appendEntries',
    from,
    now,
    term,
    prevIndex,
    prevTerm,
    commitIndex: count(header[3]),
    round: count(header[4]),
    runs,
    count: entryCount,
    entries: rest,
    configurations,
  };
  return header.length > 6 ? { ...message, lostIndex: count(header[6]) } : message;
}

/** Decodes term runs. Terms must ascend and not exceed `termMax`, and no run may be empty. */
export function toRuns(value: unknown, termMax: number): readonly TermCount[] {
  let before = 0;
  return array(value, 0).map((it): TermCount => {
    const run = array(it, 2);
    const term = count(run[0]);
    const entries = count(run[1]);
    if (term <= before || term > termMax || entries === 0) {
      throw new MalformedMessage('terms out of order');
    }
    before = term;
    return [term, entries];
  });
}

function decodeSnapshot(payload: Uint8Array) {
  const { fields, rest: bytes } = splitHeader(payload);
  const [term, round, lastIndex, lastTerm, configuration, offset, isLast] = array(fields, 7);
  if (count(lastTerm) > count(term))
    throw new MalformedMessage("the snapshot's term is newer than the sender's");
  return {
    term: count(term),
    round: count(round),
    lastIndex: count(lastIndex),
    lastTerm: count(lastTerm),
    configuration: toConfiguration(configuration),
    offset: count(offset),
    isLast: flag(isLast),
    bytes,
  };
}
