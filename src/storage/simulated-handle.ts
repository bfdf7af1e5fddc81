/** An open file on a simulated disk. Valid until it is closed or its incarnation ends. */
import type { SegmentFile } from './log-files.js';
import type { Image } from './simulated-files.js';

/** The incarnation that opened the file. */
export interface HandleOwner {
  openFiles: number;
  write(image: Image, offset: number, bytes: Uint8Array): void;
  sync(image: Image): void;
  /** Reports a programming error and throws. */
  misused(what: string): void;
}

export class Handle implements SegmentFile {
  readonly path: string;
  readonly image: Image;
  readonly #owner: HandleOwner;
  #isOpen = true;

  constructor(owner: HandleOwner, path: string, image: Image) {
    owner.openFiles++;
    this.#owner = owner;
    this.path = path;
    this.image = image;
  }

  sizeBytes(): number {
    return this.image.sizeBytes;
  }

  read(offset: number, length: number): Uint8Array {
    this.#assertOpen();
    return this.image.read(offset, length);
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#assertOpen();
    this.#owner.write(this.image, offset, bytes);
  }

  sync(): void {
    this.#assertOpen();
    this.#owner.sync(this.image);
  }

  close(): void {
    if (this.#isOpen) this.#owner.openFiles--;
    this.#isOpen = false;
  }

  #assertOpen(): void {
    if (!this.#isOpen) this.#owner.misused(`${this.path} is used after it was closed`);
  }
}
