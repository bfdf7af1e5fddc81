/**
 * Checks a node's snapshot files. None is read after it is closed or removed, and no unneeded file
 * remains, whether complete or partial (S26, L12).
 */
import type { SnapshotFiles, SnapshotWriter } from '../../../../actors/raft/snapshot-store.js';

export class CheckedFiles implements SnapshotFiles {
  readonly #files: SnapshotFiles;
  readonly #report: (detail: string) => void;
  readonly #begun = new Set<SnapshotWriter>();
  readonly #whole = new Set<string>();

  constructor(files: SnapshotFiles, report: (detail: string) => void) {
    this.#files = files;
    this.#report = report;
  }

  /** Whether any file exists in addition to the latest snapshot. */
  get hasLeftovers(): boolean {
    return this.#begun.size > 0 || this.#whole.size > 1;
  }

  create(inBackground?: boolean): SnapshotWriter {
    const writer = this.#files.create(inBackground);
    const [finish, discard] = [writer.finish.bind(writer), writer.discard.bind(writer)];
    if (this.#begun.add(writer).size > 2)
      this.#report('has 3 partial snapshot files, but needs at most 2');
    writer.finish = () => {
      const finished = finish();
      this.#begun.delete(writer);
      this.#whole.add(finished.file);
      return finished;
    };
    writer.discard = () => {
      this.#begun.delete(writer);
      discard();
    };
    return writer;
  }

  readonly open: SnapshotFiles['open'] = (named) => {
    const source = this.#files.open(named);
    const { file } = named;
    let isOpen = true;
    this.#whole.add(file);
    return {
      sizeBytes: source.sizeBytes,
      read: (offset, length) => {
        if (!isOpen || !this.#whole.has(file))
          throw new Error(`the snapshot ${file} was read after it was closed or removed`);
        return source.read(offset, length);
      },
      close: () => {
        isOpen = false;
        source.close();
      },
    };
  };

  keepOnly(names: readonly string[]): void {
    for (const file of this.#whole) if (!names.includes(file)) this.#whole.delete(file);
    this.#files.keepOnly(names);
  }
}
