/**
 * Plays a user's system at a pace that a reader can follow, whatever its latencies and timeouts:
 * playback slows down for each message, and hurries through each wait.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Playback } from './playback.js';
import { isStep } from './step-scale.js';

/** How long the quickest message in flight takes on screen, at normal speed. */
const FLIGHT_MS = 900;
/** How long a wait takes on screen, unless it is too short to be a timeout. */
export const WAIT_MS = 700;
const SHORT_WAIT = { micros: 5_000, ms: 30 };
const FLIGHTS_MAX = 50;

export class Pacing {
  /** Playback time that has passed, but is too short to advance the run by a microsecond. */
  #spareMs = 0;

  /** True from an action by hand until the user presses Play. */
  #followsAction = false;
  /** The position at which the user has pressed Play. The wait that begins there passes. */
  #passedPosition: number | undefined;
  /** The moment at which a replay pauses. The waits before it pass. */
  #replayEnd: { readonly position: number; readonly time: Micros } | undefined;

  /** Call this when the user presses Play. */
  passWait({ position }: Playback): void {
    this.#followsAction = false;
    this.#passedPosition = position;
  }

  /** Call this after an action by hand. Playback then stops before the next long wait. */
  followAction(): void {
    this.#followsAction = true;
    this.#passedPosition = undefined;
    this.#replayEnd = undefined;
  }

  /** Seeks to the first step. A simulation then plays up to the moment that was shown. */
  replay(player: Playback): void {
    const { position, time, recording } = player;
    const start = recording.stepScale.timeAt(0);
    const isUnfinished = this.#replayEnd !== undefined && position < this.#replayEnd.position;
    if (!isUnfinished) {
      const end =
        time > start ? { position, time } : { position: recording.length, time: player.endTime };
      this.#replayEnd = recording.isSimulated ? end : undefined;
    }
    this.#passedPosition = undefined;
    player.seek(start);
  }

  /** Whether playback pauses at the moment shown, because a long wait begins. */
  stopsAtWait(player: Playback): boolean {
    const { recording, position, nextAt = 0 } = player;
    if (this.#replayEnd !== undefined || !isAtLongWait(player)) return false;
    return this.#followsAction || nextAt - recording.timeOf(position) > player.unattendedMicros;
  }

  /** The clock stops while the run has nothing left to do. Returns false if playback pauses. */
  advance(player: Playback, passedMs: number, isLate: () => boolean): boolean {
    let leftMs = passedMs + this.#spareMs;
    this.#spareMs = 0;
    for (let next = player.nextAt; next !== undefined && !isLate(); next = player.nextAt) {
      const { time, position } = player;
      if (this.#endsReplay(player)) return false;
      if (next > time && position !== this.#passedPosition && this.stopsAtWait(player))
        return false;
      const rate = microsPerMs(player, next);
      const micros = Math.min(next - time, Math.floor(leftMs * rate));
      player.advance(micros, isLate);
      leftMs -= micros / rate;
      if (time + micros < next) this.#spareMs = leftMs;
      if (player.time < next || (micros === 0 && player.position === position)) return true;
    }
    if (this.#endsReplay(player)) return false;
    if (player.nextAt === undefined) player.toEnd();
    return true;
  }

  #endsReplay(player: Playback): boolean {
    const end = this.#replayEnd;
    if (end === undefined || player.position < end.position) return false;
    this.#replayEnd = undefined;
    player.seekMoment(end.position, end.time);
    return true;
  }
}

/** Whether no message is in flight, and playback would shorten the time until the next event. */
function isAtLongWait(player: Playback): boolean {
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
