/**
 * The changes of one step to the table of children: new entries, names, and the removal of stopped
 * children. The step works on a copy of the table, which becomes immutable at the step's end.
 */
import { copyData } from '../../../../actors/copy-data.js';
import { visitObjects } from '../../../runtime/structured/visit-objects.js';
import { usage } from '../../../runtime/support/errors.js';
import type { Snapshot } from '../../../runtime/xstate/internals.js';
import {
  type Child,
  type ChildRef,
  type ChildTable,
  childRefsIn,
  isChildRef,
  ROOT,
} from '../child-table.js';
import type { ChildScope } from './child-scope.js';

/** An actor has at most this many descendants after a step, and a step creates at most as many. */
const CHILDREN_MAX = 1000;
/** The root's children have the depth 1. */
const DEPTH_MAX = 32;

const NO_CHILDREN: ChildTable = { byNumber: new Map(), firstFree: 1 };

/** Returns undefined for a copy of a reference, such as one that has come back in a message. */
export function scopeOf(ref: ChildRef): ChildScope {
  return (ref as unknown as { readonly scope: ChildScope }).scope;
}

export class ChildRegistry {
  readonly #where: string;
  #before = NO_CHILDREN;
  #byNumber = NO_CHILDREN.byNumber;
  #firstFree = 1;
  /** All numbers from `firstFree` up to this one are taken. */
  #cursor = 1;
  #created = 0;

  /** `where` names the actor. */
  constructor(where: string) {
    this.#where = where;
  }

  /** Continues from this table. */
  open(table = NO_CHILDREN): void {
    this.#before = table;
    this.#byNumber = table.byNumber;
    this.#firstFree = table.firstFree;
    this.#cursor = table.firstFree;
    this.#created = 0;
  }

  all(): MapIterator<Child> {
    return this.#byNumber.values();
  }

  get(number: number): Child {
    return this.#byNumber.get(number) as Child;
  }

  /** Returns undefined if the reference is that of another actor's child, or of a dropped one. */
  find(ref: ChildRef): Child | undefined {
    const child = this.#byNumber.get(ref.$child);
    if (child === undefined || child.ref === ref) return child;
    const isSame = scopeOf(ref) ? scopeOf(ref) === scopeOf(child.ref) : isCopy(ref, child.ref);
    return isSame ? child : undefined;
  }

  withSystemId(systemId: string): Child | undefined {
    return this.all().find((child) => child.systemId === systemId);
  }

  /** Returns the number for a new child. Throws `USAGE` at a limit. */
  reserveNumber(parentPath: readonly string[]): number {
    if (parentPath.length === DEPTH_MAX) {
      const problem = `${this.#where} nests children more than ${DEPTH_MAX} levels deep`;
      throw usage(`${problem}; look for a machine that starts itself, or use a family`);
    }
    if (++this.#created > CHILDREN_MAX) throw this.#tooMany();
    while (this.#byNumber.has(this.#cursor)) this.#cursor++;
    return this.#cursor++;
  }

  add(child: Child): void {
    this.#writable().set(child.ref.$child, child);
  }

  change(number: number, change: Partial<Child>): void {
    this.#writable().set(number, { ...this.get(number), ...change });
  }

  /** The names of the machines that lead from the root to this child, including its own. */
  namesDownTo(number: number): (string | undefined)[] {
    if (number === ROOT) return [];
    const { parent, src } = this.get(number);
    return [...this.namesDownTo(parent), src];
  }

  /** Gives a child its `systemId`. Throws if another child has that name. */
  register(systemId: string, number: number): void {
    const other = this.withSystemId(systemId);
    if (other !== undefined && other.ref.$child !== number) {
      throw new Error(`Actor with system ID '${systemId}' already exists.`);
    }
    this.change(number, { systemId });
  }

  /** Replaces the copies of references by those of the table. The given value stays as it is. */
  withOwnRefs<T>(value: T): T {
    const refs = new Map<object, object>();
    this.#visitChildren(value, ({ ref }, found) => ref !== found && refs.set(found, ref));
    return refs.size === 0 ? value : copyData(value, refs);
  }

  /** Call this for each message that leaves the actor. */
  noteSent(event: unknown): void {
    this.#visitChildren(event, ({ ref }) => {
      this.#firstFree = Math.max(this.#firstFree, ref.$child + 1);
      this.#cursor = Math.max(this.#cursor, this.#firstFree);
    });
  }

  /**
   * Ends the step, and returns the table unless it is empty. It drops the stopped children to which
   * neither the root, its `pendingWork` nor a remaining child refers. Throws `USAGE` at the limit.
   */
  close(root: Snapshot, pendingWork: () => unknown): ChildTable | undefined {
    for (const child of this.#unreferenced(root, pendingWork)) {
      // During a deploy, no child has a scope.
      const scope = scopeOf(child.ref);
      if (scope !== undefined) scope.dropped = child;
      this.#writable().delete(child.ref.$child);
    }
    const byNumber = this.#byNumber;
    const firstFree = this.#firstFree;
    if (byNumber.size > CHILDREN_MAX) throw this.#tooMany();
    if (byNumber.size === 0 && firstFree === 1) return undefined;
    const isSame = byNumber === this.#before.byNumber && firstFree === this.#before.firstFree;
    return isSame ? this.#before : { byNumber, firstFree };
  }

  #unreferenced(root: Snapshot, pendingWork: () => unknown): Iterable<Child> {
    const stopped = new Set<Child>();
    for (const child of this.all()) if (child.phase === 'stopped') stopped.add(child);
    if (stopped.size === 0) return stopped;
    const kept = [root];
    for (const child of this.all()) if (!stopped.has(child)) kept.push(child.snapshot);
    const keep = (child: Child | undefined): void => {
      if (child === undefined || !stopped.delete(child)) return;
      kept.push(child.snapshot);
      // The parent's machine has the child's logic.
      keep(this.#byNumber.get(child.parent));
    };
    // A finished child usually stays in its parent's `children`, which is much quicker to search.
    for (const snapshot of kept) for (const [, ref] of childRefsIn(snapshot)) keep(this.find(ref));
    if (stopped.size > 0) this.#visitChildren(pendingWork(), keep);
    for (const snapshot of kept) if (stopped.size > 0) this.#visitChildren(dataOf(snapshot), keep);
    return stopped;
  }

  #visitChildren(data: unknown, visit: (child: Child, ref: object) => void): void {
    visitObjects(data, (object) => {
      const child = Object.hasOwn(object, '$child') && isChildRef(object) && this.find(object);
      if (child) visit(child, object);
    });
  }

  #writable(): Map<number, Child> {
    if (this.#byNumber === this.#before.byNumber) this.#byNumber = new Map(this.#byNumber);
    return this.#byNumber as Map<number, Child>;
  }

  #tooMany(): Error {
    const problem = `${this.#where} would have more than ${CHILDREN_MAX} children`;
    const rule = 'A spawned child counts until stopChild removes it, even after it has finished';
    return usage(`${problem}. ${rule}, and while a context refers to it. For more, use a family`);
  }
}

function isCopy(copy: ChildRef, { $key, $peer, id }: ChildRef): boolean {
  return copy.$key === $key && ($key !== undefined || (copy.$peer === $peer && copy.id === id));
}

/** The user's data in a snapshot. The copy leaves out the fields that a job's snapshot refuses. */
export function dataOf(snapshot: Snapshot): unknown[] {
  const { context, output, error, input, children } = { ...snapshot } as Record<string, unknown>;
  return [context, output, error, input, children];
}
