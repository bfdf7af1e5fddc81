/**
 * Decides which messages a remote caller may send. Its certificate lets it use the actors, but not
 * operate the system, and not act as another caller or as an actor. The drivers refuse its
 * internal events (`calls/calls.ts`), because only they decode an event.
 */

import { APPLICATION, isReplyAddress } from '../../messaging/addresses.js';
import { readCallHeader, slotOfCorrelation } from '../../messaging/call-header.js';
import { slotOfCaller } from '../../messaging/caller-table.js';
import { isCall, routeOf } from '../../messaging/messages.js';
import type { Question } from '../../threads/feed.js';
import type { Carried, ToActive } from './messages.js';

const ALLOWED_QUESTIONS: Readonly<Record<Question['type'], boolean>> = {
  watch: true,
  read: true,
  retry: true,
  inspect: true,
  list: true,
  count: true,
  history: true,
  letters: true,
  repair: true,
  backup: false,
};

/** `caller` is the id of an admitted caller. */
export function isAllowed(caller: number, message: ToActive): boolean {
  if (message.type === 'call') return isOwnCall(caller, message);
  if (message.type === 'question') return ALLOWED_QUESTIONS[message.question.type] === true;
  return message.type === 'withdraw' || message.type === 'paused' || message.type === 'leave';
}

function isOwnCall(caller: number, { correlation, payload }: Carried<'call'>): boolean {
  if (slotOfCorrelation(correlation) !== slotOfCaller(caller) || !isCall(payload)) return false;
  const route = routeOf(payload);
  if (route !== undefined && (route.from !== APPLICATION || isReplyAddress(route.to))) return false;
  const header = readCallHeader(payload);
  return header === undefined || (header.caller === caller && header.floor <= header.number);
}
