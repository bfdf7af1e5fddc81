/** Decodes the bytes of a message into a title and fields for display. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { forEachPacked } from '../../../../actors/log-cache.js';
import {
  decodeAdminResult,
  decodeProposeResult,
  decodeReadResult,
} from '../../../../actors/raft/clients.js';
import { decodeMessage } from '../../../../actors/raft/wire.js';
import type { RaftMessage } from '../../../../machines/raft/messages.js';
import {
  batchText,
  type CommandDetail,
  executorOf,
  queriesText,
  answerText as resultText,
} from './command-text.js';
import type { Flight } from './flights.js';
import { isReplicaOfStore } from './groups.js';
import { ledgerTitle } from './ledger-text.js';
import { ownMessageText } from './own-message.js';
import { eventFieldsOf, eventTypeOf } from './system-text.js';

/** The category of a message, which selects its shape and colour. */
export type Family =
  | 'vote'
  | 'yes'
  | 'no'
  | 'append'
  | 'heartbeat'
  | 'ack'
  /** An ack or a refusal whose payload was not recorded. */
  | 'reply'
  /** A follower's check that its leader is alive, or the answer. */
  | 'probe'
  | 'snapshot'
  | 'client'
  /** Shard migration traffic between the groups of a sharded store. */
  | 'move'
  | 'other';

/** The families that flow even while a group is idle. */
export const ROUTINE: ReadonlySet<Family> = new Set<Family>(['heartbeat', 'ack', 'reply']);

export interface MessageText {
  readonly family: Family;
  /** A short summary. */
  readonly title: string;
  /** The name and value of each field. */
  readonly fields: readonly (readonly [string, string])[];
}

const CLIENT_KINDS =
  /^(raft(Propose|Read|Admin)|rsm|propose|workerConfig|nextTask|job|task|worker)/;

export function familyOf(flight: Flight): Family {
  return textOf(flight).family;
}

/** Like `familyOf`, for one pass over all messages of a run, whose texts would fill the cache. */
export function uncachedFamilyOf(flight: Flight): Family {
  return flight.isProbe === true ? 'probe' : read(flight).family;
}

/** A cache, because the views ask for the same messages in every frame. */
const KNOWN = new WeakMap<Uint8Array, MessageText>();

/** Describes a message. If its payload was not recorded, the title is the message kind. */
export function textOf(flight: Flight): MessageText {
  const { payload, isProbe, kind } = flight;
  if (isProbe === true) {
    const title = kind === 'raftPreVote' ? 'probe' : 'answer to a probe';
    return { family: 'probe', title, fields: [] };
  }
  return payload === undefined ? read(flight) : getOrAdd(KNOWN, payload, () => read(flight));
}

function read(flight: Flight): MessageText {
  if (flight.eventType !== undefined) {
    return { family: 'other', title: eventTypeOf(flight), fields: eventFieldsOf(flight) };
  }
  const { kind, from, payload } = flight;
  const plain = { family: plainFamily(flight), title: kind, fields: [] };
  if (payload === undefined) return plain;
  try {
    if (flight.isOwn) return ownMessageText(flight, payload);
    if (flight.isLedger) return { ...plain, family: 'client', title: ledgerTitle(flight, payload) };
    const message = decodeMessage({ kind, from, payload }, 0);
    if (message !== undefined) return raftText(message, plain.family);
    return { ...plain, ...answerText(flight, payload) };
  } catch {
    return { ...plain, fields: [['bytes', `${payload.length}, not readable`]] };
  }
}

const RAFT_FAMILIES: Readonly<Partial<Record<Flight['kind'], Family>>> = {
  raftVote: 'vote',
  raftPreVote: 'vote',
  raftTimeoutNow: 'vote',
  // Only the payload shows whether a vote was granted.
  raftVoteResult: 'other',
  raftPreVoteResult: 'other',
  raftSleep: 'heartbeat',
  raftAppendResult: 'reply',
  raftSnapshotResult: 'ack',
  raftSnapshot: 'snapshot',
};

function plainFamily({ kind, sizeBytes, from, to }: Flight): Family {
  // Without the payload, guess from the size: the header alone is about 16 bytes.
  if (kind === 'raftAppend') return sizeBytes > 16 ? 'append' : 'heartbeat';
  if (Object.hasOwn(RAFT_FAMILIES, kind)) return RAFT_FAMILIES[kind] as Family;
  if (isReplicaOfStore(from) && isReplicaOfStore(to)) return 'move';
  return CLIENT_KINDS.test(kind) ? 'client' : 'other';
}

/** The field names in Figures 2 and 13 of the Raft paper, where they differ from ours. */
const PAPER_NAMES: Readonly<Partial<Record<RaftMessage['type'], Record<string, string>>>> = {
  preVote: { lastIndex: 'lastLogIndex', lastTerm: 'lastLogTerm' },
  requestVote: { lastIndex: 'lastLogIndex', lastTerm: 'lastLogTerm' },
  preVoteResult: { isGranted: 'voteGranted' },
  voteResult: { isGranted: 'voteGranted' },
  appendEntries: {
    prevIndex: 'prevLogIndex',
    prevTerm: 'prevLogTerm',
    commitIndex: 'leaderCommit',
  },
  appendResult: { isSuccess: 'success' },
  installSnapshot: { lastIndex: 'lastIncludedIndex', lastTerm: 'lastIncludedTerm' },
};

function raftText(message: RaftMessage, usual: Family): MessageText {
  const { type, from: _, now: _now, ...fields } = message;
  const names = PAPER_NAMES[type] ?? {};
  const shown = Object.entries(fields)
    .filter(([, value]) => !Array.isArray(value) || value.length > 0)
    .map(([name, value]) => [names[name] ?? name, show(name, value, message.from)] as const);
  return { family: raftFamily(message) ?? usual, title: titleOf(message), fields: shown };
}

/** Returns the family if it depends on the message's content, and not only on its kind. */
function raftFamily(message: RaftMessage): Family | undefined {
  if (message.type === 'appendEntries') return message.count > 0 ? 'append' : 'heartbeat';
  if (message.type === 'appendResult') return message.isSuccess ? 'ack' : 'no';
  if ('isGranted' in message) return message.isGranted ? 'yes' : 'no';
  return undefined;
}

function titleOf(message: RaftMessage): string {
  const { term } = message;
  switch (message.type) {
    case 'preVote':
      return `pre-vote request, term ${term}`;
    case 'preVoteResult':
      return `pre-vote ${message.isGranted ? 'granted' : 'refused'}, term ${term}`;
    case 'requestVote':
      return `vote request, term ${term}`;
    case 'voteResult':
      return message.isGranted ? `vote granted, term ${term}` : `vote refused, term ${term}`;
    case 'appendEntries': {
      const { count, prevIndex } = message;
      if (count === 0) return `heartbeat, term ${term}`;
      const last = prevIndex + count;
      return count === 1 ? `entry ${last}` : `entries ${prevIndex + 1} to ${last}`;
    }
    case 'appendResult':
      return message.isSuccess ? `log matches up to ${message.matchIndex}` : 'log does not match';
    case 'installSnapshot':
      return `snapshot up to ${message.lastIndex}, from byte ${message.offset}`;
    case 'snapshotResult':
      return message.isDone
        ? `snapshot up to ${message.lastIndex} installed`
        : 'snapshot chunk received';
    case 'timeoutNow':
      return 'start an election now';
    case 'sleep':
      return `sleep, term ${term}`;
  }
}

function show(name: string, value: unknown, leader: string): string {
  if (value instanceof Uint8Array)
    return name === 'entries' ? entriesText(value, leader) : `${value.length} bytes`;
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function entriesText(packed: Uint8Array, leader: string): string {
  const texts: string[] = [];
  forEachPacked(packed, (entry) => texts.push(entryText(entry, leader)));
  return texts.length === 0 ? 'none' : texts.join(', ');
}

/** Returns a short description of an entry in the node's log. */
export function entryText(entry: Uint8Array, node = '', detail?: CommandDetail): string {
  const [kind] = entry;
  if (kind === 1) return 'no-op';
  if (kind === 2) return 'config';
  return commandText(entry.subarray(1), node, detail);
}

const ID_BYTES = 8;
/** The first byte of a batch is its kind. The kinds up to the clock entries are described. */
const ENTRY_KIND_MAX = 4;

/**
 * Describes a command. Printable text is shown as it is. A batch for a replicated state machine is
 * decoded. A command from a scenario's client starts with a number that encodes the client's id and
 * a sequence number, and is shown as `client-1 #2`. Anything else is shown as its size.
 */
export function commandText(command: Uint8Array, node: string, detail?: CommandDetail): string {
  const isText = command.length > 0 && command.every((byte) => byte >= 0x20 && byte < 0x7f);
  if (isText) return String.fromCharCode(...command.subarray(0, 40));
  const words = batchWords(command, node, detail);
  if (words !== undefined) return words;
  if (command.length < ID_BYTES) return `${command.length} B`;
  const id = new DataView(command.buffer, command.byteOffset, ID_BYTES).getFloat64(0);
  const isId = Number.isSafeInteger(id) && id >= 16;
  return isId ? `client-${id % 16} #${Math.floor(id / 16) - 1}` : `${command.length} B`;
}

/** Returns undefined if the command is not a batch for one of our replicated state machines. */
function batchWords(command: Uint8Array, node: string, detail?: CommandDetail): string | undefined {
  // Length and first byte rule out most other commands without the cost of an exception.
  if (command.length <= ID_BYTES || (command[0] ?? 0) > ENTRY_KIND_MAX) return undefined;
  try {
    return batchText(command, executorOf(node), detail);
  } catch {
    return undefined;
  }
}

function answerText({ kind, to }: Flight, payload: Uint8Array): Partial<MessageText> {
  switch (kind) {
    case 'rsmSubmit':
      return { title: batchText(payload, executorOf(to)) };
    case 'rsmRead':
      return { title: queriesText(payload, executorOf(to)) };
    case 'rsmResult':
      return { title: resultText(payload) };
    case 'raftPropose':
      return { title: `propose ${commandText(payload, to)}` };
    case 'raftRead':
      return { title: 'read' };
    case 'raftProposeResult':
      return outcome({ ...decodeProposeResult(payload) });
    case 'raftReadResult':
      return outcome({ ...decodeReadResult(payload) });
    case 'raftAdminResult':
      return outcome({ ...decodeAdminResult(payload) });
    default:
      return { fields: [['bytes', String(payload.length)]] };
  }
}

function outcome(result: Readonly<Record<string, unknown>>): Partial<MessageText> {
  const fields = Object.entries(result).map(([name, value]) => [name, String(value)] as const);
  // A leader replies to a proposal before the entry is committed.
  if (result['isLeader'] === true) return { title: `accepted as entry ${result['index']}`, fields };
  return { title: result['ok'] === true ? 'done' : 'refused', fields };
}
