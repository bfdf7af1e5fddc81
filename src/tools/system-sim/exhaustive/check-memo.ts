/**
 * Remembers the results of one check. A check reads only some fields of the contexts, so it sees
 * each context through getters. States share a result if they agree on each field read so far,
 * and on all children.
 */
import type { AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { historyOf } from '../../../runtime/xstate/snapshots.js';
import { keyOf } from '../../../services/system/messaging/peers.js';
import { copyChildrenOnRead } from '../child-copies.js';
import { StableCopies } from '../snapshot-copy.js';
import type { Attempt } from './attempt.js';
import { Interned } from './fingerprint.js';
import type { Local } from './local-steps.js';
import type { MemberOrder } from './member-order.js';
import { RowTable } from './row-table.js';
import { treeDataOf } from './tree-data.js';

/** The visible part of a member that does not exist. */
const ABSENT = 0;

/** An actor as the checks see it. */
export interface Seen {
  readonly local: Local;
  readonly isDown: boolean;
}

export class CheckMemo {
  readonly #attempt: Attempt;
  #results = new RowTable(0);
  /** The key of a lookup: the memory, the time, and the visible part of each actor. */
  #row = new Int32Array(0);
  /** The fields of each actor's context that the check has read. */
  readonly #fields = new Map<number, Set<string>>();
  readonly #parts = new Interned<number>();
  /** The number of each view's visible part, and each view's snapshot, by the view's number. */
  readonly #partOfView = new Map<number, number>();
  readonly #snapshots = new Map<number, AnyMachineSnapshot>();
  readonly #copies = new StableCopies();

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
  }

  get bytes(): number {
    return this.#results.bytes;
  }

  get(actors: readonly Seen[], memory: number): number | undefined {
    const row = this.#rowOf(actors, memory);
    return this.#results.get(row);
  }

  set(actors: readonly Seen[], memory: number, result: number): void {
    const row = this.#rowOf(actors, memory);
    this.#results.add(row, result);
  }

  /** The first argument of the check. */
  snapshotsOf(actors: readonly Seen[]): Record<string, AnyMachineSnapshot> {
    const snapshots: Record<string, AnyMachineSnapshot> = {};
    for (const { local } of actors.slice(0, this.#attempt.roster.firstFamily)) {
      snapshots[this.#attempt.names[local.actor] as string] = this.#snapshotOf(local);
    }
    return snapshots;
  }

  /** The `families` of the check. In order 0, the members are sorted by key. */
  familiesOf(
    actors: readonly Seen[],
    order: MemberOrder,
  ): Record<string, Map<string, AnyMachineSnapshot>> {
    const { roster, names } = this.#attempt;
    const families = names.slice(roster.firstFamily, roster.firstMember).map((name, at) => {
      const members = actors.flatMap(({ local }) => {
        if (local.isAbsent || roster.ownerOf(local.actor) !== roster.firstFamily + at) return [];
        return [[keyOf(names[local.actor] as string), this.#snapshotOf(local)] as const];
      });
      return [name, order.watch(new Map(members.sort(([a], [b]) => (a < b ? -1 : 1))))];
    });
    return Object.fromEntries(families);
  }

  /** The snapshot that the check gets of an actor or a member. */
  snapshotAt(actors: readonly Seen[], address: string): AnyMachineSnapshot {
    return this.#snapshotOf((actors[this.#attempt.names.indexOf(address)] as Seen).local);
  }

  #snapshotOf(local: Local): AnyMachineSnapshot {
    return getOrAdd(this.#snapshots, local.view.id, () => this.#watched(local));
  }

  #rowOf(actors: readonly Seen[], memory: number): Int32Array {
    const { model, now, roster } = this.#attempt;
    if (this.#row.length < actors.length + 3) {
      // The new table has room for as many members again.
      this.#row = new Int32Array(2 * actors.length - roster.firstMember + 3);
      this.#results = new RowTable(this.#row.length);
    }
    const row = this.#row;
    row[0] = memory;
    row[1] = now % 2 ** 31;
    row[2] = now / 2 ** 31;
    for (let at = 0; at < actors.length; at++) {
      const { local, isDown } = actors[at] as Seen;
      const part = this.#partOfView.get(local.view.id) ?? this.#partOf(local);
      row[at + 3] = isDown && model.readsDown ? -1 - part : part;
    }
    for (let at = actors.length + 3; at < row.length; at++) row[at] = ABSENT;
    return row;
  }

  #fieldsOf(actor: number): Set<string> {
    return getOrAdd(this.#fields, actor, () => new Set());
  }

  #partOf({ actor, view, isAbsent }: Local): number {
    if (isAbsent) return ABSENT;
    const { value, status, output, context } = view.snapshot;
    const fields = this.#fieldsOf(actor);
    const entries =
      isPlain(context) &&
      Object.keys(context).map((key) => {
        return fields.has(key) ? [key, context[key]] : key;
      });
    const data = [value, status, output, historyOf(view.snapshot), entries || [context]];
    data.push(...treeDataOf(view.snapshot, this.#attempt));
    const part = this.#parts.of(this.#attempt.keyOf(data, ''), (id) => ABSENT + 1 + id);
    this.#partOfView.set(view.id, part);
    return part;
  }

  /** As in the simulator, the check gets copies, so it may sort a list in place. */
  #watched({ actor, view: { snapshot } }: Local): AnyMachineSnapshot {
    const fields = this.#fieldsOf(actor);
    const copyOf = <T>(data: T): T => {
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
    const watched = {
      ...snapshot,
      get context(): unknown {
        return isPlain(snapshot.context) ? context : copyOf(snapshot.context);
      },
      get output(): unknown {
        return copyOf(snapshot.output);
      },
    } as AnyMachineSnapshot;
    copyChildrenOnRead(watched, copyOf);
    return watched;
  }
}

function isPlain(context: unknown): context is Record<string, unknown> {
  return Object.getPrototypeOf(context ?? 0) === Object.prototype;
}
