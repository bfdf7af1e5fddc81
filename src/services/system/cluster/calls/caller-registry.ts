/**
 * The ids of the remote callers. An id is stored before its caller gets it, so it outlasts a
 * failover or a restart. It ends when the caller closes, or has been silent for too long. The
 * drivers forget a caller's numbers only after that end is stored, so no server can accept a repeat
 * that a driver would no longer recognize.
 */
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import { type CallerTable, slotOfCaller } from '../../messaging/caller-table.js';
import { randomId } from '../table/client.js';

/** This is well below the number of slots, so a random id soon finds a free one. */
export const CALLERS_MAX = 10_000;
/** The time counts only while the system serves, and starts again after each takeover. */
const TTL_MS = 60_000;
/** A longer time between two ticks is a pause of this server, and not the callers' silence. */
const PAUSE_MS = 1_000;

export interface CallerStore {
  /** The ids that were saved last. */
  readonly ids: readonly number[];
  /** Replaces the ids. Never calls `done` if this server has been replaced. */
  save(ids: readonly number[], done: () => void): void;
  /** The simulator has a shorter time. */
  readonly ttlMs?: number | undefined;
}

export class CallerRegistry {
  readonly table: CallerTable;
  readonly #loop: EventLoop;
  readonly #store: CallerStore;
  /** For each live caller, the value of `#servedMs` when it last sent a frame. */
  readonly #heardMs = new Map<number, number>();
  #servedMs = 0;
  #tickedMs: number;
  /** The functions that wait for the next save. */
  #waiting: (() => void)[] = [];
  #isSaving = false;

  constructor(loop: EventLoop, table: CallerTable, store: CallerStore) {
    this.table = table;
    this.#loop = loop;
    this.#store = store;
    this.#tickedMs = loop.elapsedMs();
    for (const id of store.ids) this.#add(id);
  }

  get size(): number {
    return this.#heardMs.size;
  }

  has(id: number): boolean {
    return this.#heardMs.has(id);
  }

  /** Whether a live caller has this slot. */
  isLive(slot: number): boolean {
    return this.has(this.table.idIn(slot));
  }

  /** Passes a new id once it is stored. */
  register(done: (id: number) => void): void {
    let id = this.newId();
    while (this.table.idIn(slotOfCaller(id)) !== 0) id = this.newId();
    this.#add(id);
    this.#afterSave(() => done(id));
  }

  /** A counter would give an id a second time after a restore from a backup. */
  newId(): number {
    return -1 - randomId(this.#loop);
  }

  renew(id: number): void {
    if (this.has(id)) this.#heardMs.set(id, this.#servedMs);
  }

  remove(id: number): void {
    if (this.#heardMs.delete(id)) this.#afterSave(() => this.table.delete(id));
  }

  /** Returns the callers that have been silent for too long. */
  tick(): number[] {
    const nowMs = this.#loop.elapsedMs();
    this.#servedMs += Math.min(nowMs - this.#tickedMs, PAUSE_MS);
    this.#tickedMs = nowMs;
    const limitMs = this.#servedMs - (this.#store.ttlMs ?? TTL_MS);
    return [...this.#heardMs].filter(([, heardMs]) => heardMs < limitMs).map(([id]) => id);
  }

  #add(id: number): void {
    this.#heardMs.set(id, this.#servedMs);
    this.table.add(id);
  }

  /** One save is in flight at a time, and the next one has all changes since then. */
  #afterSave(done: () => void): void {
    this.#waiting.push(done);
    if (!this.#isSaving) this.#save();
  }

  #save(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#isSaving = true;
    this.#store.save([...this.#heardMs.keys()], () => {
      for (const done of waiting) done();
      this.#isSaving = false;
      if (this.#waiting.length > 0) this.#save();
    });
  }
}
