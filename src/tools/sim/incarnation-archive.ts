/** Lets an incarnation reread its own log records from the simulated disk, as it can on threads. */
import type { RecordArchive } from '../../../actors/ports.js';
import type { SimDisk } from './disk.js';

export class IncarnationArchive implements RecordArchive {
  readonly #disk: SimDisk;
  position: number;

  constructor(disk: SimDisk) {
    this.#disk = disk;
    this.position = disk.nextSequence;
  }

  /** Yields the recovered records, setting `position` to the sequence number of each. */
  *given(records: readonly Uint8Array[]): Generator<Uint8Array> {
    const next = this.position;
    for (const [at, record] of records.entries()) {
      this.position = next - records.length + at;
      yield record;
    }
    this.position = next;
  }

  has(position: number): boolean {
    return this.#disk.archive.has(position);
  }

  read(from: number, to: number): Iterable<Uint8Array> {
    return this.#disk.archive.read(from, to);
  }
}
