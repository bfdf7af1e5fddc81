/**
 * The base class for seeking and stepping through a recording. The events come from the simulator
 * (`player.ts`) or from worker threads (`live-player.ts`). The views depend only on this class.
 */
import type { Address, Micros } from '../../../../actors/ports.js';
import type { TraceHeader } from '../../../runtime/trace/record.js';
import type { Histories, SimAction } from '../../sim/index.js';
import { type Flight, isLostAtOnce, LOSS_SHOWN_MICROS, progressAt } from './flights.js';
import type { Mark, MarkKind } from './marks.js';
import { Recording } from './recording.js';

export type ActionType = SimAction['type'];

export abstract class Playback {
  readonly recording = new Recording();
  /** The playback speed as a multiple of real time. */
  speed = 1;
  #position = 0;
  #time: Micros = 0;

  /** The latest time that the run has reached. */
  abstract get endTime(): Micros;

  /** True if the run will produce no more events. */
  abstract get isOver(): boolean;

  /** The title shown in the visualizer's header. */
  abstract get title(): string;

  /** The header line for a trace file of this run. */
  abstract get header(): TraceHeader;

  /** Returns the reason why this kind of action is unavailable, or undefined if it is allowed. */
  abstract refusalOf(action: ActionType, actor?: Address): string | undefined;

  /** Applies an action: in a simulation at the moment shown, in a live system now. */
  abstract act(action: SimAction): void;

  /** Advances playback by `micros`. Stops early, between two events, if `isLate` returns true. */
  abstract advance(micros: Micros, isLate?: () => boolean): void;

  /** The clients' operations and results, or undefined if the run does not record them. */
  get histories(): Histories | undefined {
    return undefined;
  }

  /** The names of the system's clients. */
  get clients(): readonly Address[] {
    return this.recording.endpoints;
  }

  /** The earliest time that can be shown. */
  get startTime(): Micros {
    return 0;
  }

  /** The number of events that have happened at the moment shown. */
  get position(): number {
    return this.#position;
  }

  get time(): Micros {
    return this.#time;
  }

  /** The time of the next event after the moment shown, if one is known. */
  get nextAt(): Micros | undefined {
    return this.recording.events[this.#position]?.at;
  }

  /** True if playback follows the run's steps instead of its clock; see `pacing.ts`. */
  get isPaced(): boolean {
    return this.recording.describer.timeline === 'steps';
  }

  /** Paced playback pauses before a long wait that exceeds this time; see `pacing.ts`. */
  get unattendedMicros(): Micros {
    return Infinity;
  }

  get isAtEnd(): boolean {
    return this.#position === this.recording.length && this.#time >= this.endTime;
  }

  /** Steps forward by one event. Returns false if there is no next event. */
  stepForward(): boolean {
    if (this.#position >= this.recording.length) return false;
    this.seekPosition(this.#position + 1);
    return true;
  }

  stepBack(): boolean {
    if (this.#position === 0) return false;
    this.seekPosition(this.#position - 1);
    return true;
  }

  /** Shows the run at the given time. */
  seek(time: Micros): void {
    const shown = Math.min(Math.max(this.startTime, Math.round(time)), this.endTime);
    this.show(this.recording.positionAt(shown), shown);
  }

  seekPosition(position: number): void {
    const shown = Math.min(Math.max(0, position), this.recording.length);
    this.show(shown, this.recording.timeOf(shown));
  }

  /** Seeks to an exact position and time, excluding later events with the same timestamp. */
  seekMoment(position: number, time: Micros): void {
    this.seekPosition(position);
    this.show(this.#position, Math.max(this.#time, Math.min(time, this.endTime)));
  }

  toEnd(): void {
    this.show(this.recording.length, this.endTime);
  }

  /** Jumps to the next mark of this kind, if there is one. */
  jumpForward(kind: MarkKind): Mark | undefined {
    const found = this.recording.marks.after(this.#position, kind);
    if (found !== undefined) this.seekPosition(found.position);
    return found;
  }

  jumpBack(kind: MarkKind): Mark | undefined {
    const found = this.recording.marks.before(this.#position, kind);
    if (found !== undefined) this.seekPosition(found.position);
    return found;
  }

  /** Returns the messages to draw in flight, newest first. */
  flightsShown(limit: number): readonly Flight[] {
    const flights = this.recording.flights.inFlightAt(this.#position, this.#time, limit);
    return flights.filter(({ isInternal }) => !isInternal);
  }

  /** Returns the fraction of its path that a message has travelled on screen, from 0 to 1. */
  progressOf(flight: Flight): number {
    if (!isLostAtOnce(flight)) return progressAt(flight, this.#time, this.#position);
    return Math.min(1, Math.max(0, (this.#time - flight.sentAt) / LOSS_SHOWN_MICROS));
  }

  protected show(position: number, time: Micros): void {
    this.#position = position;
    this.#time = time;
  }
}
