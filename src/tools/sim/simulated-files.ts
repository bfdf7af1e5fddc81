/**
 * Files for the simulated disk, in two layers. Reads and writes use the cache, a sync copies the
 * cache to the platter, and only the platter survives a power failure.
 */
import { type Prng, stream } from '../../runtime/random/prng.js';
import { SECTOR_BYTES } from '../../runtime/storage/log/log-format.js';
import { MemoryIdentityFile } from '../../runtime/storage/log/log-identity.js';

/** A simulated I/O error. The log converts it to a `ConclaveError`. */
export class DiskError extends Error {
  readonly code: string;

  constructor(code: 'EIO' | 'ENOSPC' | 'ENOENT', message: string) {
    super(`${code}: ${message}`);
    this.code = code;
  }
}

/** A directory's entries, in the cache and on the platter. */
export class Directory {
  /** The number of syncs of this directory that have failed. */
  failedSyncCount = 0;
  #cache = new Map<string, Image>();
  #platter = new Map<string, Image>();
  /** Unsynced changes, in order. An undefined image is a deletion. */
  #changes: { readonly name: string; readonly image: Image | undefined }[] = [];

  names(): string[] {
    return [...this.#cache.keys()].sort();
  }

  find(name: string): Image {
    const image = this.#cache.get(name);
    if (image === undefined) throw new DiskError('ENOENT', `no file ${name}`);
    return image;
  }

  change(change: { readonly name: string; readonly image: Image | undefined }): void {
    apply(this.#cache, change);
    this.#changes.push(change);
  }

  sync(): void {
    for (const change of this.#changes) apply(this.#platter, change);
    this.#changes = [];
  }

  loseChanges(random: Prng): void {
    for (const change of this.#changes) if (random.below(2) === 0) apply(this.#platter, change);
    this.#changes = [];
  }

  losePower(random: Prng): void {
    this.loseChanges(random);
    this.#cache = new Map(this.#platter);
    for (const name of this.names()) this.find(name).losePower(random);
  }

  /** Returns a new directory with the contents of the platter. */
  copy(): Directory {
    const copy = new Directory();
    for (const [name, image] of this.#platter) copy.change({ name, image: image.copy() });
    copy.sync();
    return copy;
  }
}

function apply(
  names: Map<string, Image>,
  change: { readonly name: string; readonly image: Image | undefined },
): void {
  if (change.image === undefined) names.delete(change.name);
  else names.set(change.name, change.image);
}

/**
 * The record of a log (`log-identity.ts`). A power failure keeps any prefix of its last write.
 * @internal
 */
export class SimulatedIdentityFile extends MemoryIdentityFile {
  #platter = new Uint8Array(0);

  override sync(): void {
    this.#platter = this.bytes.slice();
  }

  losePower(): void {
    // The record holds the log's random id, so it can seed a stream that shifts no other one.
    const length = stream(0, this.bytes.join()).below(2 * this.bytes.length + 1);
    this.#platter.set(this.bytes.subarray(0, length));
    this.bytes = this.#platter.slice();
  }
}

const PENDING_BYTES_FIRST = 512;
/** Extra capacity after a file's end, because allocating costs more than many small writes. */
const SPARE_BYTES = 2048;

/** A file's content in the cache and on the platter. */
export class Image {
  /** The number of syncs of this file that have failed, through any handle. */
  failedSyncCount = 0;
  /** Every read fails, as on a bad sector. */
  isUnreadable = false;
  #cache = new Uint8Array(0);
  #platter = new Uint8Array(0);
  /** Unsynced writes, in order. Their bytes are views of `#pending`. */
  #writes: { readonly offset: number; readonly bytes: Uint8Array }[] = [];
  /** Reused after each sync. A buffer per write would dominate a simulation's allocations. */
  #pending = new Uint8Array(0);
  #pendingBytes = 0;

  get sizeBytes(): number {
    return this.#cache.length;
  }

  read(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    bytes.set(this.#cache.subarray(offset, offset + length));
    return bytes;
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#cache = written(this.#cache, offset, bytes);
    this.#writes.push({ offset, bytes: this.#keep(bytes) });
  }

  sync(): void {
    for (const { offset, bytes } of this.#writes) this.#carry(offset, bytes);
    this.#forgetWrites();
  }

  /** Copies a random part of the unsynced writes to the platter. The cache keeps all of them. */
  loseChanges(random: Prng): void {
    const kind = random.below(3);
    let left = 0;
    for (const { bytes } of this.#writes) left += bytes.length;
    if (kind === 1) left = random.below(left + 1);
    for (const { offset, bytes } of this.#writes) {
      if (kind === 1) this.#carryPrefix(offset, bytes, left);
      left -= bytes.length;
    }
    if (kind === 2) this.#carrySectors(random);
    this.#forgetWrites();
  }

  losePower(random: Prng): void {
    this.loseChanges(random);
    this.#cache = this.#platter.slice();
  }

  copy(): Image {
    const copy = new Image();
    copy.#platter = this.#platter.slice();
    copy.#cache = this.#platter.slice();
    return copy;
  }

  flip(offset: number, bit: number): void {
    for (const layer of [this.#cache, this.#platter]) {
      if (offset < layer.length) layer[offset] = (layer[offset] as number) ^ (1 << bit);
    }
  }

  /** Shortens the file durably. A later write leaves a hole. */
  truncate(sizeBytes: number): void {
    this.sync();
    this.#cache = this.#cache.slice(0, sizeBytes);
    this.#platter = this.#platter.slice(0, sizeBytes);
  }

  #keep(bytes: Uint8Array): Uint8Array {
    const start = this.#pendingBytes;
    const end = start + bytes.length;
    if (end > this.#pending.length) {
      // Earlier writes keep their views of the old buffer.
      this.#pending = new Uint8Array(Math.max(2 * end, PENDING_BYTES_FIRST));
    }
    this.#pending.set(bytes, start);
    this.#pendingBytes = end;
    return this.#pending.subarray(start, end);
  }

  #forgetWrites(): void {
    this.#writes = [];
    this.#pendingBytes = 0;
  }

  #carry(offset: number, bytes: Uint8Array): void {
    this.#platter = written(this.#platter, offset, bytes);
  }

  /**
   * A write may stop at any byte, unless a sync has failed. Recovery then writes the same batch
   * again, and the two attempts must not add up to a hole within a sector, which no disk leaves.
   */
  #carryPrefix(offset: number, bytes: Uint8Array, length: number): void {
    const isBySector = this.failedSyncCount > 0 && length < bytes.length;
    const end = isBySector ? length - ((offset + length) % SECTOR_BYTES) : length;
    this.#carry(offset, bytes.subarray(0, length > 0 ? Math.max(0, end) : 0));
  }

  /**
   * Copies a random subset of the dirty sectors, each as a whole, from the cache to the platter.
   */
  #carrySectors(random: Prng): void {
    const sectors = new Set<number>();
    for (const { offset, bytes } of this.#writes) {
      const end = offset + bytes.length;
      for (let at = offset - (offset % SECTOR_BYTES); at < end; at += SECTOR_BYTES) sectors.add(at);
    }
    for (const at of [...sectors].sort((a, b) => a - b)) {
      if (random.below(2) === 0) this.#carry(at, this.#cache.subarray(at, at + SECTOR_BYTES));
    }
  }
}

/** Returns `image` with `bytes` written at `offset`, in place if they fit. */
function written(image: Uint8Array, offset: number, bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const end = offset + bytes.length;
  let result = image as Uint8Array<ArrayBuffer>;
  if (end > image.length) {
    // Grow by doubling. The new length becomes the file's size, and the unwritten part reads as
    // zeros.
    const length = Math.max(end, 2 * image.length);
    const hasRoom = length <= result.buffer.byteLength;
    const buffer = hasRoom ? result.buffer : new ArrayBuffer(length + SPARE_BYTES);
    result = new Uint8Array(buffer, 0, length);
    if (!hasRoom) result.set(image);
  }
  result.set(bytes, offset);
  return result;
}
