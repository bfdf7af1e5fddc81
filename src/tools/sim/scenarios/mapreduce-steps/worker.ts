/**
 * S49: checks a worker against the messages that it has sent and received. It reports only its own
 * attempt, until the report is acknowledged. It cancels obsolete work, and exits after too many
 * failed calls. It always has a pending call or its timer set.
 */
import type { Observation } from '../../../../../actors/actor.js';
import type { MrWorkerEffect } from '../../../../../machines/mapreduce/effects.js';
import type { WorkerTimings } from '../../../../../machines/mapreduce/messages.js';
import type { MrWorkerEvent } from '../../../../../machines/mapreduce/mr-worker.js';
import { type MrWorkerSnapshot, TRIES_ALLOWED } from '../mapreduce-checks.js';

type Call = Extract<MrWorkerEffect, { type: 'call' }>;

const PAUSE_MICROS_FIRST = 100_000;
const PAUSE_MICROS_MAX = 1_000_000;

/** Judges one life. */
export class WorkerChecker {
  /** The call without an answer yet, and the numbers of the latest. */
  #out: Call['call']['kind'] | undefined;
  #correlation = 0;
  #sequence = 0;
  /** Whether the question of that number is still open. */
  #isAsking = false;
  #isDismissed = false;
  #inVain = 0;
  #running: string | undefined;
  #records = 0;
  #timings: WorkerTimings | undefined;
  #unheard: string | undefined;
  readonly #timers = new Set<string>();

  judge({ event, after, effects }: Observation): string | undefined {
    const { value } = after as MrWorkerSnapshot;
    if (this.#isDismissed && effects.length === 0) return undefined;
    this.#isDismissed = event.type === 'terminateTold' && this.#isCurrent(event as never);
    if ((value === 'dismissed') !== this.#isDismissed) {
      return `S49: after ${event.type} it is ${JSON.stringify(value)}`;
    }
    if (this.#inVain === TRIES_ALLOWED) return undefined;
    const useless = this.#hear(event as MrWorkerEvent);
    let aborted: string | undefined;
    let wrong: string | undefined;
    for (const it of effects as readonly MrWorkerEffect[]) {
      if (it.type === 'abortAttempt') aborted = it.attempt;
      else wrong ??= this.#perform(it);
    }
    if (aborted !== useless) wrong ??= `it ends ${aborted}, and ${useless} is of no use`;
    const isTold = effects.some(({ type }) => type === 'log');
    if (isTold !== (value === 'orphaned'))
      wrong ??= 'it gives up without a word, or says so and stays';
    wrong ??= this.#checkWaits(value, event.type);
    return wrong && `S49: after ${event.type} ${wrong}`;
  }

  #isCurrent({ sequence }: { readonly sequence: number }): boolean {
    return this.#isAsking && sequence === this.#sequence;
  }

  /** Returns the attempt that is of no use from now on. */
  #hear(event: MrWorkerEvent): string | undefined {
    if ('attempt' in event)
      return event.attempt === this.#running ? this.#hearOfOwn(event) : undefined;
    if ('sequence' in event) {
      if (!this.#isCurrent(event)) return undefined;
      const reported = this.#unheard;
      this.#answered();
      this.#isAsking = false;
      this.#unheard = undefined;
      return event.previous === 'rejected' ? reported : undefined;
    }
    if (event.type === 'callUnanswered') {
      if (event.correlation !== this.#correlation) return undefined;
      this.#out = undefined;
      return ++this.#inVain === TRIES_ALLOWED ? this.#running : undefined;
    }
    if (event.type !== 'configReceived') this.#timers.delete(event.type.replace('Due', ''));
    else if (this.#sequence === 0) {
      this.#timings = event.result.timings;
      this.#answered();
    }
    return undefined;
  }

  #hearOfOwn(event: Extract<MrWorkerEvent, { attempt: string }>): string | undefined {
    if (event.type === 'attemptProgress') this.#records = event.progress.records;
    else if (event.type === 'attemptContinued') this.#answered();
    else {
      this.#running = undefined;
      this.#out = undefined;
      if (event.type === 'attemptCancelled') {
        this.#answered();
        return event.attempt;
      }
      this.#unheard = event.attempt;
    }
    return undefined;
  }

  #answered(): void {
    this.#out = undefined;
    this.#inVain = 0;
  }

  #perform(effect: MrWorkerEffect): string | undefined {
    if (effect.type === 'call') return this.#call(effect);
    if (effect.type === 'cancelTimer') this.#timers.delete(effect.timer);
    else if (effect.type === 'startAttempt') {
      this.#running = effect.assignment.id;
      this.#records = 0;
    } else if (effect.type === 'setTimer') {
      const { timer, delayMicros } = effect;
      this.#timers.add(timer);
      const pause = Math.min(PAUSE_MICROS_MAX, PAUSE_MICROS_FIRST * 2 ** (this.#inVain - 1));
      if (timer === 'retry' && delayMicros !== pause) return `it pauses for ${delayMicros} µs`;
      const isOff = timer === 'beat' && delayMicros !== this.#timings?.beatMicros;
      if (isOff) return `its next beat is in ${delayMicros} µs`;
    }
    return undefined;
  }

  #call({ call, correlation, timeoutMicros }: Call): string | undefined {
    if (this.#out !== undefined) return `it calls while ${this.#out} is out`;
    if (correlation <= this.#correlation) return `a second call has the number ${correlation}`;
    const { callTimeoutMicros = timeoutMicros, parkMicros = 0 } = this.#timings ?? {};
    // The coordinator may keep a question for a task that long.
    const patience = callTimeoutMicros + (call.kind === 'nextTask' ? parkMicros : 0);
    if (timeoutMicros !== patience) return `it waits ${timeoutMicros} µs for ${call.kind}`;
    this.#out = call.kind;
    this.#correlation = correlation;
    let isTrue = true;
    if (call.kind === 'taskProgress') {
      isTrue = call.body.attempt === this.#running && call.body.progress.records === this.#records;
    } else if (call.kind === 'nextTask') {
      if (!this.#isAsking) this.#sequence++;
      this.#isAsking = true;
      isTrue =
        call.body.sequence === this.#sequence && call.body.previous?.attempt === this.#unheard;
    }
    return isTrue ? undefined : `it says ${JSON.stringify(call.body)}`;
  }

  #checkWaits(value: unknown, type: string): string | undefined {
    if ((value === 'orphaned') !== (this.#inVain === TRIES_ALLOWED)) {
      return `and ${this.#inVain} calls in vain it is ${JSON.stringify(value)}`;
    }
    if (type === 'beatDue' && this.#out === undefined) return 'it says nothing';
    const isGone = value === 'orphaned' || value === 'dismissed';
    const hasTimer = !isGone && (this.#running !== undefined || this.#out === undefined);
    return this.#timers.size === Number(hasTimer)
      ? undefined
      : `its timers are [${[...this.#timers]}]`;
  }
}
