/**
 * Plays a user's system at a pace that a reader can follow, whatever its latencies and timeouts:
 * playback slows down for each message, and hurries through each wait.
 */
import type { Playback } from './playback.js';
import { isStep } from './step-scale.js';

/** How long the quickest message in flight takes on screen, at normal speed. */
const FLIGHT_MS = 900;
/** How long a wait takes on screen, unless it is too short to be a timeout. */
const WAIT_MS = 700;
const SHORT_WAIT = { micros: 5_000, ms: 30 };
const FLIGHTS_MAX = 50;

export class Pacing {
  /** Playback time that has passed, but is too short to advance the run by a microsecond. */
  #spareMs = 0;

  /** True after an event by hand. Playback then stops before each wait that it would shorten. */
  stopsAtWaits = false;

  /** The clock stops while the run has nothing left to do. Returns false if it stops at a wait. */
  advance(player: Playback, passedMs: number, isLate: () => boolean): boolean {
    let leftMs = passedMs + this.#spareMs;
    this.#spareMs = 0;
    for (let next = player.nextAt; next !== undefined && !isLate(); next = player.nextAt) {
      const { time, position } = player;
      if (this.stopsAtWaits && next > time && isAtLongWait(player)) return false;
      const rate = microsPerMs(player, next);
      const micros = Math.min(next - time, Math.floor(leftMs * rate));
      player.advance(micros, isLate);
      leftMs -= micros / rate;
      if (time + micros < next) this.#spareMs = leftMs;
      if (player.time < next || (micros === 0 && player.position === position)) return true;
    }
    if (player.nextAt === undefined) player.toEnd();
    return true;
  }
}

/** Whether no message is in flight, and playback would shorten the time until the next event. */
export function isAtLongWait(player: Playback): boolean {
  const { recording, position, nextAt = 0 } = player;
  return nextAt - recording.timeOf(position) > WAIT_MS * 1000 && latenciesOf(player).length === 0;
}

function latenciesOf({ recording, position, time }: Playback): number[] {
  return recording.flights
    .inFlightAt(position, time, FLIGHTS_MAX)
    .flatMap(({ sentAt, arrivesAt = 0 }) => (arrivesAt > time ? arrivesAt - sentAt : []));
}

function microsPerMs(player: Playback, next: number): number {
  const { recording, position } = player;
  const latencies = latenciesOf(player);
  if (latencies.length > 0) return Math.min(...latencies) / FLIGHT_MS;
  const wait = Math.max(1, next - recording.timeOf(position));
  return wait / (wait < SHORT_WAIT.micros ? SHORT_WAIT.ms : WAIT_MS);
}

/** Moves to the next step, send or fault, past bookkeeping such as timers and disk writes. */
export function stepVisibly(player: Playback, direction: 1 | -1): boolean {
  const start = player.position;
  while (direction > 0 ? player.stepForward() : player.stepBack()) {
    const { recording, position } = player;
    const event = recording.events[position - 1];
    // On threads, a step's context is in the sample that follows the step.
    if (event === undefined || recording.events[position]?.type === 'state') continue;
    if (isStep(event) || event.type === 'send' || event.type === 'state') break;
  }
  return player.position !== start;
}
