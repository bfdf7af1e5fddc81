/**
 * The subscriptions of jobs and plain actions to the actors of their instance. A rollback or a
 * conflict replaces the actors, so the subscriptions are kept outside the tree. They report only
 * committed steps.
 */
import type { AnyEventObject, Observer, Subscription } from 'xstate';
import { STOPPED } from '../../../runtime/xstate/internals.js';
import { type Convert, isEquivalent } from '../record/values.js';
import { type Actor, originalOf, type Snapshot } from './adapter.js';

/** The parts of an `ActorTree` that this module uses. */
interface ObservedTree {
  readonly incarnation: string;
  readonly actors: ReadonlyMap<number, Actor>;
  flattener(): Convert;
  afterCommit(run: () => unknown): void;
}

export interface Listener {
  readonly observer: Observer<Snapshot>;
  readonly emitted?: readonly [type: string, handler: (event: AnyEventObject) => void];
}

interface Entry extends Listener {
  readonly incarnation: string;
  readonly number: number;
  /** The last snapshot that the observer knows. */
  last: Snapshot | undefined;
  /** The actor that the entry is attached to, and XState's subscriptions to that actor. */
  actor?: Actor;
  subscriptions?: readonly (Subscription | undefined)[];
}

/** @internal */
export class Observers {
  /** Called when `isInUse` becomes false. */
  onUnused: (() => void) | undefined;
  /** The number of async actions that have not finished, and may still read their actors. */
  #asyncActions = 0;
  #entries: Set<Entry> | undefined;

  get hasListeners(): boolean {
    return (this.#entries?.size ?? 0) > 0;
  }

  get isInUse(): boolean {
    return this.hasListeners || this.#asyncActions > 0;
  }

  trackAction(result: Promise<unknown>): void {
    const finished = (): void => {
      this.#asyncActions--;
      if (!this.isInUse) this.onUnused?.();
    };
    this.#asyncActions++;
    result.then(finished, finished);
  }

  add({ incarnation, actors }: ObservedTree, number: number, listener: Listener): Subscription {
    const entry = { ...listener, incarnation, number, last: actors.get(number)?._snapshot };
    this.#entries ??= new Set();
    this.#entries.add(entry);
    return { unsubscribe: () => this.#remove(entry) };
  }

  /** Subscribes to the actors of a tree that takes a step. */
  attach(tree: ObservedTree): void {
    if (this.#entries === undefined) return;
    for (const entry of this.#entries) {
      const actor = actorOf(tree, entry);
      if (actor === undefined || actor === entry.actor) continue;
      if (actor._processingStatus === STOPPED) continue;
      const later = (run: () => void): void => {
        tree.afterCommit(() => this.#entries?.has(entry) && run());
      };
      const { subscribe, on } = originalOf(actor);
      const { emitted } = entry;
      for (const it of entry.subscriptions ?? []) it?.unsubscribe();
      entry.actor = actor;
      entry.subscriptions = [
        subscribe.call(actor, {
          next: (snapshot) => later(() => report(entry, snapshot)),
          error: () => later(() => this.#end(entry, actor._snapshot)),
          complete: () => later(() => this.#end(entry, actor._snapshot)),
        }),
        emitted && on.call(actor, emitted[0], (event) => later(() => emitted[1](event))),
      ];
    }
  }

  /** Returns the calls that report another host's commit or, without a tree, a deletion. */
  changesIn(tree?: ObservedTree): readonly (() => void)[] {
    return [...(this.#entries ?? [])].map((entry) => () => {
      if (!this.#entries?.has(entry)) return;
      if (tree === undefined) return this.#end(entry, undefined);
      const snapshot = actorOf(tree, entry)?._snapshot;
      if (snapshot?.status === 'active' || snapshot?.status === 'done') {
        const isSame = isEquivalent(tree.flattener()(snapshot), tree.flattener()(entry.last));
        if (!isSame) report(entry, snapshot);
      }
      if (snapshot?.status !== 'active') this.#end(entry, snapshot);
    });
  }

  #end(entry: Entry, snapshot: Snapshot | undefined): void {
    this.#remove(entry);
    if (snapshot?.status === 'error') entry.observer.error?.(snapshot.error);
    else entry.observer.complete?.();
  }

  #remove(entry: Entry): void {
    this.#entries?.delete(entry);
    for (const it of entry.subscriptions ?? []) it?.unsubscribe();
    if (!this.isInUse) this.onUnused?.();
  }
}

function actorOf(tree: ObservedTree, { incarnation, number }: Entry): Actor | undefined {
  return tree.incarnation === incarnation ? tree.actors.get(number) : undefined;
}

function report(entry: Entry, snapshot: Snapshot): void {
  entry.last = snapshot;
  entry.observer.next?.(snapshot);
}
