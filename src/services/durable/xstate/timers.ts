/** An instance's timers. They are data in its record, and count from the time of a commit. */
import type { AnyEventObject } from 'xstate';
import type { Actor, System } from './adapter.js';

export interface Timer {
  readonly number: number;
  readonly source: Actor;
  /** An actor of this instance, or a reference to another instance. */
  readonly target: Actor;
  readonly event: AnyEventObject;
  /** The id that `cancel` uses. */
  readonly id: string | undefined;
  /**
   * XState keeps one handle per id. It loses a timer's handle when a second timer has the same id,
   * and the timer can then no longer be cancelled.
   */
  isDetached?: boolean;
  /** The handlers that the code which set the timer has for its event; see `handlers.ts`. */
  readonly handlers?: string | undefined;
  readonly delayMicros: number;
  /** The time of the commit that added the timer, or undefined until then. See also `setAside`. */
  startMicros: number | undefined;
}

export type TimerSchedule = Pick<Timer, 'number' | 'startMicros' | 'delayMicros'>;

/** Infinity for a timer that is not committed yet. */
export function deadlineOf({ startMicros = Infinity, delayMicros }: TimerSchedule): number {
  return startMicros + delayMicros;
}

/** The numbers of the timers that are due, earliest first. */
export function dueTimersOf(timers: readonly TimerSchedule[], nowMicros: number): number[] {
  if (timers.length === 0) return [];
  const due = timers.filter((timer) => deadlineOf(timer) <= nowMicros);
  return due.sort((a, b) => deadlineOf(a) - deadlineOf(b)).map(({ number }) => number);
}

/** Keeps a delayed event without a deadline. */
export function setAside(timers: readonly Timer[], number: number): void {
  for (const timer of timers) if (timer.number === number) timer.startMicros = Infinity;
}

export function isSetAside({ startMicros }: Pick<Timer, 'startMicros'>): boolean {
  return startMicros === Infinity;
}

/** Like `setTimeout`, treats a negative delay and NaN as 0. */
export function microsOf(delayMs: number): number {
  return delayMs > 0 ? Math.ceil(1000 * delayMs) : 0;
}

interface TimerOwner {
  timers: Timer[];
  nextNumber: number;
  handlersOf(target: Actor, type: string): string | undefined;
}

/** A scheduler for XState that only edits the owner's list of timers. */
export function schedulerOf(owner: TimerOwner): System['scheduler'] {
  return {
    schedule: (source, target, event, delayMs, id) => {
      detachTimers(owner, source, id);
      const delayMicros = microsOf(delayMs);
      const number = owner.nextNumber++;
      owner.timers.push({
        number,
        source,
        target,
        event,
        id,
        handlers: owner.handlersOf(target, event.type),
        delayMicros,
        startMicros: undefined,
      });
    },
    cancel: (source, id) => {
      if (id !== undefined) cancelTimers(owner, (it) => it.source === source && it.id === id);
    },
    cancelAll: (source) => cancelTimers(owner, (it) => it.source === source),
  };
}

function cancelTimers(owner: TimerOwner, matches: (timer: Timer) => boolean): void {
  owner.timers = owner.timers.filter((it) => it.isDetached || !matches(it));
}

/** See `Timer.isDetached`. */
export function detachTimers({ timers }: TimerOwner, source: Actor, id: string | undefined): void {
  if (id === undefined) return;
  for (const it of timers) if (it.source === source && it.id === id) it.isDetached = true;
}
