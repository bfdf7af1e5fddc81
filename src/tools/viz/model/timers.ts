/** The pending timers of the actors and members of a simulated system. */
import type { AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../../actors/actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import type { StepDetails } from '../../../runtime/trace/record.js';
import { childTableOf, ROOT } from '../../../services/system/child-table.js';
import { errorText } from '../../../services/system/step-details.js';
import type { Effect } from '../../../services/system/stepping/stepper.js';
import { machinePathOf } from '../live/child-states.js';
import type { PendingTimer } from '../live/system-requests.js';
import type { ActorState } from './actor-state.js';
import { Track } from './track.js';

interface SetTimer extends Omit<PendingTimer, 'remainingMs'> {
  readonly name: string;
  /** The due time on the actor's clock. */
  readonly due: Micros;
  /** True if the event goes to another actor or an invoke, so that no step shows its delivery. */
  readonly leaves: boolean;
}

export class Timers {
  readonly #tracks = new Map<Address, Track<readonly SetTimer[]>>();

  /** `clock` is the time of the step on the actor's clock. */
  noteStep(address: Address, position: number, step: Observation, clock: Micros): void {
    const track = getOrAdd(this.#tracks, address, () => new Track());
    // A restart sets the stored timers again. A timer that fires has no effect that cancels it.
    let timers = step.before === undefined ? [] : (track.last ?? []).filter((it) => it.due > clock);
    for (const effect of step.effects as readonly Effect[]) {
      if (effect.type === 'cancelTimer') timers = timers.filter((it) => it.name !== effect.name);
      if (effect.type !== 'setTimer') continue;
      const { name, micros, timer, failed } = effect;
      const { event, to = address, invoke } = timer;
      const root = step.after as AnyMachineSnapshot;
      const number = timer.attempt === undefined ? timer.owner : timer.child;
      const child = machinePathOf(root, childTableOf(root)?.byNumber.get(number ?? ROOT));
      timers.push({
        name,
        event: event.type,
        due: clock + micros,
        leaves: to !== address || invoke !== undefined,
        ...(child !== undefined && { child }),
        ...(failed && { failed: { attempt: failed.attempt, error: errorText(failed.error) } }),
      });
    }
    if (timers.length > 0 || track.last?.length) track.set(position, timers);
  }

  /** `owner` is the state of the actor, or of the member's family. The earliest timer is first. */
  at(address: Address, position: number, time: Micros, owner: ActorState): PendingTimer[] {
    const clock = time + owner.clockAheadMicros;
    const timers = owner.status === 'down' ? [] : (this.#tracks.get(address)?.at(position) ?? []);
    return timers
      .filter(({ due, leaves }) => due > clock || !leaves)
      .sort((a, b) => a.due - b.due)
      .map(({ name: _, leaves: __, due, ...timer }) => {
        return { ...timer, remainingMs: Math.max(0, due - clock) / 1000 };
      });
  }

  drop(count: number): void {
    for (const track of this.#tracks.values()) track.drop(count);
  }

  truncate(length: number): void {
    for (const track of this.#tracks.values()) track.truncate(length);
  }
}

/** Describes a failed attempt without its actor, in the visualizer and in the terminal. */
export function retryText(retry: NonNullable<StepDetails['retry']>, error: string): string {
  const { promise, attempt, maxAttempts, delayMs } = retry;
  const failure = `attempt ${attempt} of ${maxAttempts} failed: ${error}`;
  return `runs ${promise}: ${failure}; retry ${remainingText(delayMs)}`;
}

/** For example `attempt 1 failed: no answer; retry in 12 s`. Undefined for any other timer. */
export function backoffText({ failed, remainingMs }: PendingTimer): string | undefined {
  if (failed === undefined) return undefined;
  return `attempt ${failed.attempt} failed: ${failed.error}; retry ${remainingText(remainingMs)}`;
}

const UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['min', 60],
  ['s', 1],
] as const;

/** For example `in 14 min 59 s`. It has at most two units, and rounds seconds up. */
export function remainingText(ms: number): string {
  if (ms <= 0) return 'due now';
  if (ms <= 999) return `in ${Math.ceil(ms)} ms`;
  const seconds = Math.ceil(ms / 1000);
  const first = UNITS.findIndex(([, size]) => seconds >= size);
  const parts = UNITS.slice(first, first + 2).map(([unit, size], at, [larger]) => {
    const count = Math.floor((at === 0 ? seconds : seconds % (larger?.[1] ?? 1)) / size);
    return count > 0 && `${count} ${unit}`;
  });
  return `in ${parts.filter(Boolean).join(' ')}`;
}
