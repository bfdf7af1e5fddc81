/**
 * The pending timers of one machine. The cost of a change does not depend on their number. Only the
 * rollback of a step that has changed them visits them all.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Invoke, Timer } from '../storage/records.js';

/** Up to this many timers are scanned. An index would add to the memory of every member. */
const SCANNED_MAX = 16;

export type NamedTimer = readonly [name: string, timer: Timer];

export class PendingTimers {
  /** In the order in which they were set. A record stores them in this order. */
  #byName = new Map<string, Timer>();
  /** The timers under each of their `keysOf`. It is built on demand. */
  #index: Map<string, Map<string, Timer>> | undefined;
  /** Each function undoes one change since the last `commit`, oldest first. */
  #undos: (() => void)[] | undefined;
  #count = 0;

  get byName(): ReadonlyMap<string, Timer> {
    return this.#byName;
  }

  /** Returns the timer's name in the actor's timer port. */
  add(timer: Timer): string {
    const name = `${timer.event.type}#${++this.#count}`;
    this.#byName.set(name, timer);
    this.#addToIndex(name, timer);
    this.#record(() => this.#byName.delete(name));
    return name;
  }

  delete(name: string): void {
    const timer = this.#byName.get(name) as Timer;
    this.#byName.delete(name);
    this.#deleteFromIndex(name, timer);
    this.#record(() => this.#byName.set(name, timer));
  }

  /** Makes the owner's timers with this id uncancellable. */
  release(id: string | undefined, owner?: number): void {
    if (id === undefined) return;
    for (const [name, timer] of this.cancellable(id, owner)) {
      this.#deleteFromIndex(name, timer, [idKeyOf(id, owner)]);
      timer.isCancellable = false;
      this.#record(() => (timer.isCancellable = true));
    }
  }

  cancellable(id: string, owner?: number): NamedTimer[] {
    const matches = (it: Timer): boolean => it.isCancellable && it.id === id && it.owner === owner;
    return this.#select(idKeyOf(id, owner), matches);
  }

  ofInvoke({ id, child }: Invoke): NamedTimer[] {
    const key = child === undefined ? `invoke ${id}` : `child ${child}`;
    return this.#select(key, (it) => it.invoke === id && it.child === child);
  }

  /** The timers that a child has set, and those that it would receive. */
  ofChild(child: number): NamedTimer[] {
    return this.#select(`child ${child}`, (it) => it.owner === child || it.child === child);
  }

  checkpoint(): number {
    return this.#undos?.length ?? 0;
  }

  /** Undoes the changes since the checkpoint. */
  rollBack(checkpoint: number): void {
    const undos = this.#undos?.splice(checkpoint) ?? [];
    if (undos.length === 0) return;
    for (const undo of undos.reverse()) undo();
    this.#byName = new Map([...this.#byName].sort(([a], [b]) => numberOf(a) - numberOf(b)));
    this.#index = undefined;
  }

  /** Makes the changes final. Earlier checkpoints become invalid. */
  commit(): void {
    this.#undos = undefined;
  }

  /** Takes over a map of timers, whose names have come from `add`. */
  load(timers: Map<string, Timer>): void {
    this.#byName = timers;
    this.#index = undefined;
    this.commit();
  }

  #record(undo: () => void): void {
    this.#undos ??= [];
    this.#undos.push(undo);
  }

  #select(key: string, matches: (timer: Timer) => boolean): NamedTimer[] {
    if (this.#index === undefined && this.#byName.size > SCANNED_MAX) {
      this.#index = new Map();
      for (const [name, timer] of this.#byName) this.#addToIndex(name, timer);
    }
    const candidates = this.#index === undefined ? this.#byName : this.#index.get(key);
    return [...(candidates ?? [])].filter(([, timer]) => matches(timer));
  }

  #addToIndex(name: string, timer: Timer): void {
    if (this.#index === undefined) return;
    for (const key of keysOf(timer)) getOrAdd(this.#index, key, () => new Map()).set(name, timer);
  }

  #deleteFromIndex(name: string, timer: Timer, keys?: string[]): void {
    if (this.#index === undefined) return;
    for (const key of keys ?? keysOf(timer)) {
      const timers = this.#index.get(key);
      if (timers?.delete(name) && timers.size === 0) this.#index.delete(key);
    }
  }
}

function keysOf({ id, isCancellable, invoke, owner, child }: Timer): string[] {
  const keys = isCancellable ? [idKeyOf(id, owner)] : [];
  if (owner !== undefined) keys.push(`child ${owner}`);
  if (child !== undefined) keys.push(`child ${child}`);
  else if (invoke !== undefined) keys.push(`invoke ${invoke}`);
  return keys;
}

function idKeyOf(id: string | undefined, owner: number | undefined): string {
  return owner === undefined ? `id ${id}` : `${owner} id ${id}`;
}

function numberOf(name: string): number {
  return Number(name.slice(name.lastIndexOf('#') + 1));
}
