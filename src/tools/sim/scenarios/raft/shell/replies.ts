/** S53, replies: each client and operator receives exactly the result that the machine produced. */
import type { Outgoing } from '../../../../../../actors/ports.js';
import {
  type Caller,
  decodeAdminResult,
  decodeProposeResult,
  decodeReadResult,
  decodeStatus,
} from '../../../../../../actors/raft/clients.js';
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import { isSameData } from '../steps/same-data.js';

export const REPLIES = ['admit', 'refuse', 'answerReads', 'answerStatus', 'answerAdmin'] as const;

export type Reply = Extract<RaftEffect, { type: (typeof REPLIES)[number] }>;

export function checkReplies(effect: Reply, sent: readonly Outgoing[]): string | undefined {
  const callers = ('waiters' in effect ? effect.waiters : [effect.waiter]) as readonly Caller[];
  if (sent.length !== callers.length) return `${sent.length} of ${callers.length} are answered`;
  for (const [at, message] of sent.entries()) {
    const { client, correlation } = callers[at] as Caller;
    if (message.to !== client || message.correlation !== correlation) return `${client} waits on`;
    const [read, meant] = [readOf(effect, message), meantBy(effect, at)];
    if (isSameData(read, meant)) continue;
    return `${client} reads ${JSON.stringify(read)} for ${JSON.stringify(meant)}`;
  }
  return undefined;
}

function readOf({ type }: Reply, { kind, payload }: Outgoing): object {
  const bytes = payload as Uint8Array;
  if (kind === 'raftProposeResult') return decodeProposeResult(bytes);
  if (kind === 'raftReadResult') return decodeReadResult(bytes);
  if (type === 'answerAdmin') return decodeAdminResult(bytes);
  const { persistBytes: _, ...status } = decodeStatus(bytes);
  return status;
}

function meantBy(effect: Reply, at: number): object {
  switch (effect.type) {
    case 'admit':
      return { isLeader: true, term: effect.term, index: effect.first + at };
    case 'refuse': {
      const { request, term, error, leader } = effect;
      return { error, leader, ...(request === 'read' ? { ok: false } : { isLeader: false, term }) };
    }
    case 'answerReads':
      return { ok: true, index: effect.index };
    case 'answerStatus':
      return effect.status;
    case 'answerAdmin':
      return effect.outcome;
  }
}
