/** Moves a player to a moment at which the user can drop or delay one message. */
import { type Flight, isLostAtOnce } from './flights.js';
import type { Player } from './player.js';

/** How much simulated time may run in search of the next message. */
const SEARCH_MICROS = 10_000_000;

/**
 * Returns the oldest message in flight that was sent after `previous`. If there is none, plays up
 * to the next send. Returns undefined if the system stays silent.
 */
export function nextMessage(player: Player, previous?: Flight): Flight | undefined {
  const { flights } = player.recording;
  const { position } = player;
  // After a rewind, the selected message may still be in the future.
  const isSent = previous !== undefined && previous.sentPosition <= position;
  let at = isSent ? flights.all.indexOf(previous) + 1 : 0;
  const search = (): Flight | undefined => {
    for (; at < flights.all.length; at++) {
      const flight = flights.all[at] as Flight;
      if (!isLostAtOnce(flight) && !flights.hasEnded(flight, position)) return flight;
    }
    return undefined;
  };
  if (search() === undefined) {
    player.toEnd();
    player.advance(SEARCH_MICROS, undefined, () => search() !== undefined);
  }
  const found = search();
  if (found !== undefined) seekInFlight(player, found);
  return found;
}

/** Seeks to the message's send, unless the message is in flight at the moment shown. */
export function seekInFlight(player: Player, flight: Flight): void {
  const { position, recording } = player;
  if (flight.sentPosition > position || recording.flights.hasEnded(flight, position)) {
    player.seekPosition(flight.sentPosition);
  }
}
