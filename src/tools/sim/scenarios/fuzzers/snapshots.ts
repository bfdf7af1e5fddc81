/**
 * Fuzzes a node's snapshot store by playing its machine and its files. A file must stay open while
 * it is the latest or is being sent. It must exist exactly as long as the log or a follower may
 * need it.
 */

import { concatenate } from '../../../../../actors/codec/bytes.js';
import {
  memorySource,
  type SnapshotFiles,
  SnapshotStore,
  type SnapshotWriter,
  wholeOf,
} from '../../../../../actors/raft/snapshot-store.js';
import type { SnapshotBytes } from '../../../../../machines/raft/messages.js';
import type { Fuzzer, Ground, Move } from '../fuzzer.js';
import { MEMBERS, PEERS } from '../raft/fuzzers/node-peers.js';

const RECORD_BYTES = 6;

interface Kept {
  readonly index: number;
  readonly content: Uint8Array;
  readonly file: string | null;
}

export class Files implements SnapshotFiles {
  readonly whole = new Map<string, Uint8Array>();
  readonly opened: string[] = [];
  begun = 0;
  #count = 0;

  create(): SnapshotWriter {
    const pieces: Uint8Array[] = [];
    this.begun++;
    return {
      get sizeBytes() {
        return concatenate(pieces).length;
      },
      append: (bytes) => void pieces.push(bytes.slice()),
      whenWritten: (then) => {
        then();
        return true;
      },
      end: () => {},
      finish: () => {
        const [file, bytes] = [`f${++this.#count}`, concatenate(pieces)];
        this.begun--;
        this.whole.set(file, bytes);
        return { file, sizeBytes: bytes.length };
      },
      discard: () => void this.begun--,
    };
  }

  readonly open: SnapshotFiles['open'] = ({ file }) => {
    this.opened.push(file);
    const close = () => void this.opened.splice(this.opened.indexOf(file) >>> 0, 1);
    return { ...memorySource(this.whole.get(file) as Uint8Array), close };
  };

  keepOnly(names: readonly string[]): void {
    for (const file of this.whole.keys()) if (!names.includes(file)) this.whole.delete(file);
  }
}

export class SnapshotsFuzzer implements Fuzzer {
  readonly #ground: Ground;
  /** Undefined: the host has none. */
  readonly #files: Files | undefined;
  readonly #store: SnapshotStore;
  /** From the one that the disk is known to name, to the latest. */
  #named: Kept[] = [];
  readonly #pinned = new Map<string, Kept>();
  /** The service's own, of which the machine has not heard. */
  readonly #taken: (readonly [SnapshotBytes, content: Uint8Array])[] = [];
  #pieces: Uint8Array[] = [];

  readonly moves: readonly Move[] = [
    [10, () => this.#addPiece()],
    [1, () => this.#dropPieces()],
    [3, () => this.#install()],
    [4, () => this.#take()],
    [4, () => this.#hear()],
    [3, () => this.#forget()],
    [5, () => this.#pin()],
    [3, () => this.#release()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#files = ground.oneIn(6) ? undefined : new Files();
    this.#store = new SnapshotStore({ files: this.#files, recordBytesMax: RECORD_BYTES });
  }

  check(): void {
    const [ground, files, latest] = [this.#ground, this.#files, this.#store.latest];
    ground.same(latest && wholeOf(latest), this.#named.at(-1)?.content, 'the latest');
    if (files === undefined) return;
    const used = filesOf([...this.#named.slice(-1), ...this.#pinned.values()]);
    ground.same([...files.opened].sort(), used, 'what is open');
    ground.same(files.begun, Number(this.#isLarge), 'the count of files that are begun');
    const isThere = this.#needed.every((it) => files.whole.has(it));
    ground.expect(isThere, 'a file stays while it is needed');
  }

  get #needed(): readonly string[] {
    const taken = this.#taken.flatMap(([it]) => (it instanceof Uint8Array ? [] : it));
    return filesOf([...this.#named, ...this.#pinned.values(), ...taken]);
  }

  get #isLarge(): boolean {
    return this.#files !== undefined && concatenate(this.#pieces).length > RECORD_BYTES;
  }

  #checkTidy(): void {
    const there = [...(this.#files?.whole.keys() ?? [])];
    this.#ground.same(there.sort(), this.#needed, 'what is on the disk');
  }

  #someBytes(count: number): Uint8Array {
    return Uint8Array.from({ length: count }, () => this.#ground.random.below(256));
  }

  #addPiece(): void {
    if (this.#ground.oneIn(6)) this.#pieces = [];
    const bytes = this.#someBytes(this.#ground.oneOf(1, 3, 3, 7));
    this.#store.addPiece(concatenate(this.#pieces).length, bytes);
    this.#pieces.push(bytes.slice());
    // A message's bytes are there for its turn only.
    bytes.fill(0);
  }

  #dropPieces(): void {
    this.#store.dropPieces();
    this.#pieces = [];
  }

  #install(): void {
    const bytes = this.#store.takePieces();
    this.#ground.same(!(bytes instanceof Uint8Array), this.#isLarge, 'that it is a file');
    this.#put(bytes, concatenate(this.#pieces.splice(0)));
  }

  #put(bytes: SnapshotBytes, content: Uint8Array): void {
    const index = (this.#named.at(-1)?.index ?? 0) + 1;
    this.#store.put({ index, term: 1, configuration: MEMBERS }, bytes);
    this.#named.push({ index, content, file: bytes instanceof Uint8Array ? null : bytes.file });
  }

  #take(): void {
    const content = this.#someBytes(4);
    const writer = this.#ground.oneIn(3) ? undefined : this.#store.begin();
    writer?.append(content);
    this.#ground.same(writer?.sizeBytes ?? 4, 4, 'what is written');
    if (writer !== undefined) this.#ground.owes('goes on');
    const waits = writer?.whenWritten(() => this.#ground.did('goes on'));
    this.#ground.same(waits ?? true, true, 'that it waits for its disk');
    if (this.#ground.oneIn(6)) writer?.discard();
    else this.#taken.push([writer?.finish() ?? content, content]);
  }

  #hear(): void {
    const [bytes, content] = this.#taken.shift() ?? [];
    if (bytes === undefined || content === undefined) return;
    if (this.#ground.oneIn(3)) {
      this.#store.discard(bytes);
      if (bytes !== content) this.#checkTidy();
    } else this.#put(bytes, content);
  }

  #forget(): void {
    this.#named = this.#named.slice(-this.#ground.oneOf(1, 2));
    const isLatest = this.#named.length < 2 && this.#ground.oneIn(2);
    this.#store.forgetOlder(isLatest ? undefined : this.#named[0]?.index);
    this.#checkTidy();
  }

  /** The next piece of what it is being sent, or the first of the latest. */
  #pin(): void {
    const to = this.#ground.oneOf(...PEERS);
    const kept = (this.#ground.oneIn(2) && this.#pinned.get(to)) || this.#named.at(-1);
    if (kept === undefined) return;
    this.#pinned.set(to, kept);
    const { source } = this.#store.pin(to, kept.index);
    this.#ground.same(source.read(1, 2), kept.content.subarray(1, 3), 'what a follower is sent');
  }

  #release(): void {
    const to = this.#ground.oneOf(...PEERS);
    const file = this.#pinned.get(to)?.file;
    this.#pinned.delete(to);
    this.#store.release(to);
    if (typeof file === 'string') this.#checkTidy();
  }
}

function filesOf(all: readonly { readonly file: string | null }[]): readonly string[] {
  return [...new Set(all.flatMap(({ file }) => file ?? []))].sort();
}
