/**
 * Schedules the probations of one host. Jobs restart at once unless they are suspects. The process
 * first runs without the suspects for a control period, and then restarts them group by group, so
 * each further crash leaves fewer suspects.
 *
 * A probation lasts 1 to 256 leases, and the first restart of a job is never delayed. If the
 * process crashes during the control period, the suspects are not blamed. A timeout does not reset
 * the count of restarts: jobs that timers start again with the same logic inherit it.
 */

import {
  type CrashCount,
  isExhausted,
  type ProbationPhase,
  suspectRestarts,
} from '../../../../machines/durable/crash-count.js';
import type { EventLoop, Timer } from '../../../runtime/support/event-loop.js';
import { HEARTBEATS_PER_LEASE, type HostSettings } from '../ports.js';

/** The number of groups. Long probations use two groups, so that no suspect waits for hours. */
const GROUPS = 8;
const LONG_LEASES = 16;

/** The jobs of one instance. */
export interface Candidate {
  /** The committed history. */
  crashCount(): CrashCount | undefined;
  record(phase: ProbationPhase, done: (isStored: boolean) => void): void;
  /** Called when the jobs may start, and when the probation has ended. */
  refresh(): void;
}

export interface Probation {
  readonly candidate: Candidate;
  /** `counting` lasts until the store has counted the restart. */
  status: 'withheld' | 'counting' | 'running' | 'ended';
  /** Stays unset if the host loses the jobs while the store counts their restart. */
  hasOwner?: true;
  timer?: Timer;
}

/** @internal */
export class Probations {
  readonly #loop: EventLoop;
  readonly #settings: HostSettings;
  /** The running probations of jobs that are not suspects. */
  readonly #unsuspected = new Set<Probation>();
  // A suspect moves through these four sets in order.
  readonly #arrived = new Set<Probation>();
  readonly #control = new Set<Probation>();
  readonly #waiting = new Set<Probation>();
  readonly #group = new Set<Probation>();
  readonly #stages = [this.#arrived, this.#control, this.#waiting, this.#group];
  /** The size of the groups of the suspects with this number of restarts. */
  #split: { readonly restarts: number; readonly size: number } | undefined;

  constructor(loop: EventLoop, settings: HostSettings) {
    this.#loop = loop;
    this.#settings = settings;
  }

  begin(candidate: Candidate): Probation {
    const { leaseMs, maxAttempts } = this.#settings;
    const crashCount = candidate.crashCount();
    const probation: Probation = { candidate, status: 'withheld' };
    const restart = (): void => this.#restart(probation, this.#unsuspected, 'running');
    const suspect = (): void => this.#move(probation, this.#arrived);
    const isCleared = !crashCount?.restarts || crashCount.phase === 'control';
    // The restart of exhausted jobs suspends their instance instead.
    if (isCleared || isExhausted(crashCount, maxAttempts)) restart();
    else if (crashCount.restarts >= suspectRestarts(maxAttempts)) suspect();
    else {
      // These jobs join any suspects. Otherwise two bad jobs could clear each other forever.
      probation.timer = this.#loop.after(leaseMs / HEARTBEATS_PER_LEASE, () => {
        if (this.#stages.some(({ size }) => size > 0)) suspect();
        else restart();
      });
    }
    return probation;
  }

  end(probation: Probation): void {
    probation.status = 'ended';
    this.#loop.cancel(probation.timer);
    this.#move(probation, undefined);
  }

  #move(probation: Probation, to: Set<Probation> | undefined): void {
    for (const set of [this.#unsuspected, ...this.#stages]) set.delete(probation);
    to?.add(probation);
    if (this.#arrived.size + this.#waiting.size > 0) this.#loop.gather(() => this.#advance());
  }

  #advance(): void {
    if (this.#group.size > 0) return;
    for (const it of this.#arrived) {
      this.#split = undefined;
      this.#move(it, this.#control);
      const pass = (): void => this.#record(it, 'waiting', () => this.#move(it, this.#waiting));
      this.#record(it, 'control', () => this.#afterPeriod(it, pass));
    }
    if (this.#control.size > 0 || this.#waiting.size === 0) return;
    // A crash that a suspect causes must not count against other jobs, so their probations end.
    for (const it of this.#unsuspected) if (it.status === 'running') this.#survive(it, this.#group);
    if (this.#group.size > 0) return;
    const group = this.#nextGroup();
    for (const it of group) this.#restart(it, this.#group, group.length > 1 ? 'running' : 'alone');
  }

  /** The suspects with the fewest restarts go first, because they are probably healthy. */
  #nextGroup(): readonly Probation[] {
    const { leaseMs, maxAttempts } = this.#settings;
    const restartsOf = ({ candidate }: Probation): number => {
      return Math.max(candidate.crashCount()?.restarts ?? 0, suspectRestarts(maxAttempts));
    };
    const waiting = [...this.#waiting];
    const restarts = waiting.reduce((least, it) => Math.min(least, restartsOf(it)), Infinity);
    const first = waiting.filter((it) => restartsOf(it) === restarts);
    if (this.#split?.restarts !== restarts) {
      const isLong = first.some((it) => lengthMsOf(it) > LONG_LEASES * leaseMs);
      this.#split = { restarts, size: Math.ceil(first.length / (isLong ? 2 : GROUPS)) };
    }
    return first.slice(0, this.#split.size);
  }

  #restart(probation: Probation, set: Set<Probation>, phase: 'running' | 'alone'): void {
    probation.status = 'counting';
    this.#move(probation, set);
    this.#record(probation, phase, () => {
      probation.status = 'running';
      this.#afterPeriod(probation, () => this.#survive(probation, set));
      probation.candidate.refresh();
    });
  }

  /** The probation stays in `set` until the store has its result. */
  #survive(probation: Probation, set: Set<Probation>): void {
    this.#loop.cancel(probation.timer);
    this.#move(probation, set);
    // After `survived`, the next takeover would look like a late crash, even if no job has run.
    const phase = probation.hasOwner ? 'survived' : 'control';
    // Jobs that have not started by now need a new probation.
    if (!probation.hasOwner) probation.status = 'counting';
    this.#record(probation, phase, () => this.#finish(probation));
  }

  #afterPeriod(probation: Probation, run: () => void): void {
    probation.timer = this.#loop.after(lengthMsOf(probation), run);
  }

  /** If the commit fails, the probation ends after a lease, and the candidate may begin again. */
  #record(probation: Probation, phase: ProbationPhase, next: () => void): void {
    probation.candidate.record(phase, (isStored) => {
      if (probation.status === 'ended') return;
      if (isStored) return next();
      probation.timer = this.#loop.after(this.#settings.leaseMs, () => this.#finish(probation));
    });
  }

  #finish(probation: Probation): void {
    this.end(probation);
    probation.candidate.refresh();
  }
}

function lengthMsOf({ candidate }: Probation): number {
  return candidate.crashCount()?.lengthMs ?? 0;
}
