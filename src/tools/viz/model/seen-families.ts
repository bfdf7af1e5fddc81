/** Tracks which families of messages have occurred in a run, for the legend. */
import type { Micros } from '../../../../actors/ports.js';
import { type Flight, isLostAtOnce } from './flights.js';
import { type Family, uncachedFamilyOf } from './message-text.js';

export class SeenFamilies {
  readonly #firstSentAt = new Map<Family | 'lost', Micros>();
  /** The last message that was examined. Each call examines only the messages after it. */
  #last: Flight | undefined;

  /** Returns the families of the messages that were sent up to the time. */
  upTo(flights: readonly Flight[], time: Micros): (Family | 'lost')[] {
    const start = this.#last === undefined ? 0 : flights.lastIndexOf(this.#last) + 1;
    // The last message is missing if the run has branched, or if another run is open.
    if (start === 0) this.#firstSentAt.clear();
    for (const flight of flights.slice(start)) {
      const family = isLostAtOnce(flight) ? 'lost' : uncachedFamilyOf(flight);
      if (!this.#firstSentAt.has(family)) this.#firstSentAt.set(family, flight.sentAt);
    }
    this.#last = flights.at(-1);
    return [...this.#firstSentAt].filter(([, at]) => at <= time).map(([family]) => family);
  }
}
