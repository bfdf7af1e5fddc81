/** Holds back the effects of steps until the records of those steps are on disk, in order. */

type Release = () => void;

export class Outbox {
  /** The effects that wait for the next write. Undefined while no step has changed a record. */
  unwritten: Release[] | undefined;
  /** While a backup sets this, the effects wait as if the disk were slow. */
  isHeld = false;
  #syncedUpTo = 0;
  /** The effects of each write that is not on disk yet, oldest first. */
  readonly #unsynced: { readonly token: number; readonly releases: Release[] }[] = [];

  get isEmpty(): boolean {
    return this.unwritten === undefined && this.#unsynced.length === 0;
  }

  /** Called when a record has changed. All later effects wait for it. */
  holdBack(): void {
    this.unwritten ??= [];
  }

  /** Calls `release` once every change so far is on disk, which may be at once. */
  whenStored(release: Release): void {
    const waiting = this.unwritten ?? this.#unsynced.at(-1)?.releases;
    if (waiting === undefined) release();
    else waiting.push(release);
  }

  /** Called when all changed records have been written. `token` is that of the last one. */
  written(token: number): void {
    if (this.unwritten !== undefined) this.#unsynced.push({ token, releases: this.unwritten });
    this.unwritten = undefined;
    // The turn has held its effects back, but has changed no row after all.
    if (token <= this.#syncedUpTo) this.synced();
  }

  /** Releases the effects of the writes up to this token. */
  synced(upTo = this.#syncedUpTo): void {
    this.#syncedUpTo = upTo;
    if (this.isHeld) return;
    for (let first = this.#unsynced[0]; first && first.token <= upTo; first = this.#unsynced[0]) {
      for (const release of first.releases) release();
      this.#unsynced.shift();
    }
  }
}
