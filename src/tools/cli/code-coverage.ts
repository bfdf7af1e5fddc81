/**
 * Collects V8 block coverage for the current thread. V8 instruments only functions compiled after
 * coverage starts, so create a `CodeCoverage` before importing the code to measure.
 */
import { type Profiler, Session } from 'node:inspector';

/** Maps a file URL to its executed ranges, as a flat list of offsets: start, end, start, end, … */
export type RunCode = Readonly<Record<string, readonly number[]>>;

/** The result of `Profiler.takePreciseCoverage`. Outer ranges precede the ranges nested in them. */
type Coverage = Pick<Profiler.TakePreciseCoverageReturnType, 'result'>;

export class CodeCoverage {
  readonly #session = new Session();
  readonly #isMeant: (url: string) => boolean;
  /** For each file, one byte per character: 1 if that character has been executed. */
  readonly #known = new Map<string, Uint8Array>();

  constructor(isMeant: (url: string) => boolean) {
    this.#isMeant = isMeant;
    this.#session.connect();
    this.#session.post('Profiler.enable');
    this.#session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  }

  /** Returns the ranges that ran for the first time since the previous call. */
  take(): RunCode {
    const news: Record<string, readonly number[]> = {};
    for (const { url, functions } of this.#read().result) {
      if (!this.#isMeant(url)) continue;
      const ranges = functions.flatMap((it) => it.ranges);
      const length = Math.max(0, ...ranges.map(({ endOffset }) => endOffset));
      const now = new Uint8Array(length);
      for (const { startOffset, endOffset, count } of ranges) {
        now.fill(count > 0 ? 1 : 0, startOffset, endOffset);
      }
      const pieces = this.#add(url, now);
      if (pieces.length > 0) news[url] = pieces;
    }
    return news;
  }

  #read(): Coverage {
    let coverage: Coverage = { result: [] };
    // A same-thread inspector session calls the callback before `post` returns.
    this.#session.post('Profiler.takePreciseCoverage', (error, answer) => {
      if (error !== null) throw error;
      coverage = answer;
    });
    return coverage;
  }

  #add(url: string, now: Uint8Array): readonly number[] {
    const before = this.#known.get(url) ?? [];
    const known = new Uint8Array(Math.max(before.length, now.length));
    known.set(before);
    this.#known.set(url, known);
    const offsets: number[] = [];
    for (let at = 0; at <= now.length; at++) {
      const isNew = now[at] === 1 && known[at] === 0;
      if (isNew) known[at] = 1;
      const isInRange = offsets.length % 2 === 1;
      if (isNew !== isInRange) offsets.push(at);
    }
    return offsets;
  }
}
