/** Reports a job's progress to the caller, at a limited rate and at the end of each phase. */

import type { JobStatusResult, TaskCounts } from '../../../machines/mapreduce/messages.js';
import { performance } from '../../support/timers.js';
import type { JobProgress, MapReduceOptions } from '../options.js';

const INTERVAL_MILLIS = 100;

export class JobProgressReporter {
  readonly #options: Pick<MapReduceOptions, 'onProgress' | 'onEvent'>;
  readonly #bytesTotal: number;
  #reportedAt = Number.NEGATIVE_INFINITY;
  #isMapReported = false;
  #isReduceReported = false;
  #notesSeen = 0;

  constructor(
    options: Pick<MapReduceOptions, 'onProgress' | 'onEvent'>,
    maps: readonly { readonly bytes: number }[],
  ) {
    this.#options = options;
    this.#bytesTotal = maps.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  report(status: JobStatusResult): void {
    this.#reportNotes(status);
    const isMapDone = status.maps.done === status.maps.total;
    const isReduceDone = isMapDone && status.reduces.done === status.reduces.total;
    if (isMapDone && !this.#isMapReported) this.#send('map', status.maps, status.bytesDone);
    if (isReduceDone && !this.#isReduceReported) this.#send('reduce', status.reduces, 0);
    this.#isMapReported ||= isMapDone;
    this.#isReduceReported ||= isReduceDone;
    if (isReduceDone || performance.now() - this.#reportedAt < INTERVAL_MILLIS) return;
    if (isMapDone) this.#send('reduce', status.reduces, 0);
    else this.#send('map', status.maps, status.bytesDone);
  }

  #send(phase: JobProgress['phase'], tasks: TaskCounts, bytesDone: number): void {
    this.#reportedAt = performance.now();
    this.#options.onProgress?.({
      phase,
      tasksDone: tasks.done,
      tasksTotal: tasks.total,
      // A retried attempt reads its input again.
      bytesDone: Math.min(bytesDone, this.#bytesTotal),
      bytesTotal: this.#bytesTotal,
    });
  }

  #reportNotes({ notes, notesCount }: JobStatusResult): void {
    const unseen = Math.min(notes.length, notesCount - this.#notesSeen);
    this.#notesSeen = notesCount;
    if (unseen <= 0) return;
    for (const { level, message } of notes.slice(-unseen)) {
      this.#options.onEvent?.({ level, message });
    }
  }
}
