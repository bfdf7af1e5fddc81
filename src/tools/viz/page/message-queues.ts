/** The cluster draws all messages that wait on one direction of a link as a single marker. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { formatCount } from '../../../runtime/support/counts.js';
import type { Flight } from '../model/flights.js';
import type { Moment } from '../model/reach.js';
import { obstacleOf, waitingAt } from '../model/waiting-messages.js';
import { linkKey } from './link-layer.js';

export interface MessageQueue {
  readonly count: number;
  /** The marker's place on the link, from 0 to 1. */
  readonly share: number;
}

/** The marker stops before the sign of a cut, or next to the actor that is down or paused. */
const SHARES = { sender: 0.1, cut: 0.25, receiver: 0.8 };

/** Each key is the message that stands for its queue: the selected one, or else the oldest. */
export function queuesAt(moment: Moment, selected: Flight | undefined): Map<Flight, MessageQueue> {
  const links = new Map<string, Flight[]>();
  for (const it of waitingAt(moment)) getOrAdd(links, linkKey(it.from, it.to), () => []).push(it);
  const queues = new Map<Flight, MessageQueue>();
  for (const flights of links.values()) {
    const shown = flights.find((it) => it === selected) ?? (flights.at(-1) as Flight);
    const { type, actor } = obstacleOf(moment, shown) ?? {};
    const place = type === 'cut' ? type : actor === shown.to ? 'receiver' : 'sender';
    queues.set(shown, { count: flights.length, share: SHARES[place] });
  }
  return queues;
}

/** `type` is that of the message that stands for the queue. */
export function markerText(type: string, queue: MessageQueue | undefined): string {
  if (queue === undefined) return type;
  return `waiting: ${type}${queue.count === 1 ? '' : ` +${formatCount(queue.count - 1)}`}`;
}
