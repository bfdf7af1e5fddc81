/**
 * Remembers the results of one check. A check reads only some fields of the contexts, so it sees
 * each context through getters. States share a result if they agree on each field read so far.
 */
import type { AnyMachineSnapshot } from 'xstate';
import { historyOf } from '../../../runtime/xstate/snapshots.js';
import { StableCopies } from '../snapshot-copy.js';
import type { Attempt } from './attempt.js';
import { Interned } from './fingerprint.js';
import type { Local } from './local-steps.js';
import { RowTable } from './row-table.js';

/** An actor as the checks see it. */
export interface Seen {
  readonly local: Local;
  readonly isDown: boolean;
}

export class CheckMemo {
  readonly #attempt: Attempt;
  readonly #results: RowTable;
  /** The key of a lookup: the visible part of each actor, the memory and the time. */
  readonly #row: Int32Array;
  /** The fields of each actor's context that the check has read. */
  readonly #fields: readonly Set<string>[];
  readonly #parts = new Interned<number>();
  /** The number of each view's visible part, and each view's snapshot, by the view's number. */
  readonly #partOfView = new Map<number, number>();
  readonly #snapshots = new Map<number, AnyMachineSnapshot>();
  readonly #copies = new StableCopies();

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
    this.#fields = attempt.names.map(() => new Set());
    this.#row = new Int32Array(attempt.names.length + 3);
    this.#results = new RowTable(this.#row.length);
  }

  get bytes(): number {
    return this.#results.bytes;
  }

  get(actors: readonly Seen[], memory: number): number | undefined {
    return this.#results.get(this.#rowOf(actors, memory));
  }

  set(actors: readonly Seen[], memory: number, result: number): void {
    this.#results.add(this.#rowOf(actors, memory), result);
  }

  /** The first argument of the check. */
  snapshotsOf(actors: readonly Seen[]): Record<string, AnyMachineSnapshot> {
    const snapshots: Record<string, AnyMachineSnapshot> = {};
    for (const { local } of actors) {
      const snapshot = this.#snapshots.get(local.view.id) ?? this.#watched(local);
      this.#snapshots.set(local.view.id, snapshot);
      snapshots[this.#attempt.names[local.actor] as string] = snapshot;
    }
    return snapshots;
  }

  #rowOf(actors: readonly Seen[], memory: number): Int32Array {
    const { model, now } = this.#attempt;
    const row = this.#row;
    for (let at = 0; at < actors.length; at++) {
      const { local, isDown } = actors[at] as Seen;
      const part = this.#partOfView.get(local.view.id) ?? this.#partOf(local);
      row[at] = isDown && model.readsDown ? -1 - part : part;
    }
    row[actors.length] = memory;
    row[actors.length + 1] = now % 2 ** 31;
    row[actors.length + 2] = now / 2 ** 31;
    return row;
  }

  #partOf({ actor, view }: Local): number {
    const { value, status, output, context } = view.snapshot;
    const fields = this.#fields[actor] as Set<string>;
    const entries =
      isPlain(context) &&
      Object.keys(context).map((key) => {
        return fields.has(key) ? [key, context[key]] : key;
      });
    const data = [value, status, output, historyOf(view.snapshot), entries || [context]];
    const part = this.#parts.of(this.#attempt.keyOf(data, ''), (id) => id);
    this.#partOfView.set(view.id, part);
    return part;
  }

  /** As in the simulator, the check gets copies, so it may sort a list in place. */
  #watched({ actor, view: { snapshot } }: Local): AnyMachineSnapshot {
    const fields = this.#fields[actor] as Set<string>;
    const copyOf = (data: unknown): unknown => {
      const { work } = this.#copies;
      const copy = this.#copies.of(data);
      this.#attempt.budget.spend('character', 2 * (this.#copies.work - work));
      return copy;
    };
    const context = {};
    for (const key of isPlain(snapshot.context) ? Object.keys(snapshot.context) : []) {
      const get = (): unknown => {
        if (!fields.has(key)) this.#partOfView.clear();
        fields.add(key);
        return copyOf(snapshot.context[key]);
      };
      Object.defineProperty(context, key, { get, enumerable: true });
    }
    this.#attempt.hold();
    return {
      ...snapshot,
      get context(): unknown {
        return isPlain(snapshot.context) ? context : copyOf(snapshot.context);
      },
      get output(): unknown {
        return copyOf(snapshot.output);
      },
    } as AnyMachineSnapshot;
  }
}

function isPlain(context: unknown): context is Record<string, unknown> {
  return Object.getPrototypeOf(context ?? 0) === Object.prototype;
}
