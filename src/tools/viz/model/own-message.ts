/** Describes a message of a user's Raft with its own type and fields. */
import { isAnswer } from '../../../../actors/message-kinds.js';
import { answerOf, brief, type Fields, fieldsOf, typeOf } from '../../labs/own/plain-data.js';
import { decodeUserMessage } from '../../labs/user-raft.js';
import type { Flight } from './flights.js';

const ITEMS_SHOWN = 8;

export function ownMessageText({ kind }: Flight, payload: Uint8Array) {
  const message = decodeUserMessage(payload) as Fields;
  const title = typeOf(message);
  const fields = fieldsOf(message).map(([name, it]) => [name, brief(it, 3, ITEMS_SHOWN)] as const);
  const family = isAnswer(kind) ? replyFamily(title, message) : requestFamily(title, message);
  return { family, title, fields } as const;
}

// The paper's words select a symbol. Other messages get a neutral one.

function requestFamily(type: string, message: Fields) {
  if (/vote/i.test(type)) return 'vote';
  if (/snap/i.test(type)) return 'snapshot';
  if (!/append|heartbeat/i.test(type)) return 'other';
  return /\[(?!\])/.test(brief(message)) ? 'append' : 'heartbeat';
}

function replyFamily(type: string, message: Fields) {
  const { isAccepted } = answerOf(message);
  if (isAccepted === undefined) return 'reply';
  if (!isAccepted) return 'no';
  return /vote/i.test(type) ? 'yes' : 'ack';
}
