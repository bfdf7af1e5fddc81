/** Computes the task attempts of a MapReduce job at a given position in a recording. */

import {
  type Attempt,
  AttemptLog,
  type ShownJob,
} from '../../../../actors/mapreduce/attempt-log.js';
import type { Address } from '../../../../actors/ports.js';
import type { JobContext } from '../../../../machines/mapreduce/job-state.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import type { Recording } from './recording.js';

interface Snapshot {
  readonly context?: JobContext;
  /** On threads, the coordinator reports the attempts itself. */
  readonly shown?: ShownJob;
}

export class Attempts {
  #log = new AttemptLog();
  /** The last event that the log includes. */
  #last: TraceEvent | undefined;
  #position = 0;

  /** Returns the attempts in start order. */
  at(recording: Recording, coordinator: Address, position: number): readonly Attempt[] {
    const last = recording.stateOf(coordinator, position).snapshot as Snapshot | undefined;
    if (last?.shown !== undefined) return last.shown.attempts;
    // Start over after a seek backwards, in another branch, or in another recording.
    if (position < this.#position || recording.events[this.#position - 1] !== this.#last) {
      this.#log = new AttemptLog();
      this.#position = 0;
    }
    for (const [place, state] of recording.changesOf(coordinator, this.#position, position)) {
      const context = (state.snapshot as Snapshot | undefined)?.context;
      if (context?.maps !== undefined) this.#log.step(context, recording.timeOf(place));
      // A coordinator loses its attempts when it crashes.
      else this.#log = new AttemptLog();
    }
    this.#position = position;
    this.#last = recording.events[position - 1];
    return this.#log.all;
  }
}
