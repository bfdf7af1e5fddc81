/**
 * Maps tokens to the sequence numbers of their log records. Both usually increase by one per
 * record, so only the points where they diverge are stored.
 */

interface Run {
  readonly token: number;
  readonly sequence: number;
}

export class TokenSequences {
  #runs: Run[] = [];

  /** Records that the record `sequence` was appended with `token`. Both must increase. */
  note(token: number, sequence: number): void {
    const last = this.#runs.at(-1);
    if (last !== undefined && token - last.token === sequence - last.sequence) return;
    this.#runs.push({ token, sequence });
  }

  /**
   * Returns the sequence number of the first record whose token is at least `token`, and forgets
   * earlier records. A token beyond the last record is extrapolated. Returns undefined if nothing
   * has been recorded.
   */
  takeFrom(token: number): number | undefined {
    const after = this.#runs.findIndex((run) => run.token > token);
    const at = (after < 0 ? this.#runs.length : after) - 1;
    const run = this.#runs[at];
    const next = this.#runs[at + 1];
    this.#runs = this.#runs.slice(Math.max(0, at));
    if (run === undefined) return next?.sequence;
    const sequence = run.sequence + token - run.token;
    return next === undefined ? sequence : Math.min(sequence, next.sequence);
  }
}
