/** Finds the reliable messages that a fault holds back, and says why they wait. */

import type { Address } from '../../../../actors/ports.js';
import { plural } from '../../../runtime/support/counts.js';
import type { Flight } from './flights.js';
import type { Moment } from './reach.js';

export interface Obstacle {
  readonly type: 'cut' | 'down' | 'paused';
  /** The actor that is down or paused. For a cut, the receiver. */
  readonly actor: Address;
}

/** Returns undefined if the message is lossy, has arrived, or can arrive now. */
export function obstacleOf({ recording, position }: Moment, flight: Flight): Obstacle | undefined {
  const { from, to, sentPosition, endPosition, arrivesAt = 0 } = flight;
  const isInFlight = sentPosition <= position && position < endPosition;
  if (!isInFlight || !recording.flights.isReliable(flight)) return undefined;
  if (recording.linksAt(position).some((it) => it.isCut && it.from === from && it.to === to)) {
    return { type: 'cut', actor: to };
  }
  // The sender has the stored copy, which matters only if the first attempt has failed.
  const needsSender =
    endPosition === Infinity
      ? arrivesAt < recording.timeOf(position)
      : recording.stateOf(from, endPosition).status === 'up';
  for (const actor of needsSender ? [to, from] : [to]) {
    const { status } = recording.stateOf(actor, position);
    if (status !== 'up') return { type: status, actor };
  }
  return undefined;
}

export function obstacleText({ type, actor }: Obstacle): string {
  if (type === 'cut') return 'the link is restored';
  return `${actor} ${type === 'down' ? 'restarts' : 'resumes'}`;
}

/** Returns the messages that wait at the moment, newest first. */
export function waitingAt(moment: Moment): Flight[] {
  const { recording, position } = moment;
  const actors = [...recording.flights.reliableActors];
  const areAllUp = actors.every((it) => recording.stateOf(it, position).status === 'up');
  if (actors.length === 0 || (areAllUp && recording.linksAt(position).length === 0)) return [];
  const flights = recording.flights.inFlightAt(position, recording.timeOf(position), Infinity);
  return flights.filter((it) => obstacleOf(moment, it) !== undefined);
}

export function waitingText(count: number): string {
  return plural(count, 'message waits', 'messages wait');
}
