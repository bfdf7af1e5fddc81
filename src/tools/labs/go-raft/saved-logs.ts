/**
 * Finds the log in the state that a Raft in Go has saved, for display only. This runs no Go code,
 * and only in a run that is shown, so no verdict can depend on it.
 *
 * The log is the list that holds the commands of `Start`. It is shown only while it continues the
 * saved snapshot, and each entry is at the index that `Start` has returned for it.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { readGob, readGobs } from '../go/gob.js';
import type { Command } from '../own/interface.js';
import type { StartResult } from '../own/own-server.js';
import { EMPTY_LOG, type Entry, isCount, type Log } from '../own/own-state.js';
import type { GoDisk } from './go-events.js';

type Item = Readonly<Record<string, unknown>>;

/** The place of the log in the saved state, and the names of an entry's fields. */
interface Layout {
  readonly path: string;
  readonly term: string;
  readonly command: string;
}

interface StartedEntry extends Entry {
  /** A test may submit a command more than once. */
  readonly indexes: number[];
}

export class SavedLogs {
  /** By command and term. All logs share these objects, as `firstChange` requires. */
  readonly #entries = new Map<unknown, Map<unknown, StartedEntry>>();
  /** The term of each applied index, which gives the last term of a snapshot. */
  readonly #terms = new Map([[0, 0]]);
  /** The commands for which `Start` has not returned. Their indexes are still unknown. */
  readonly #pending = new Set<unknown>();
  /** By saved state. Each save has a new array. */
  #logs = new WeakMap<Uint8Array, Log | undefined>();
  #layout: Layout | undefined;

  starting(command: Command): void {
    this.#pending.add(command);
  }

  started(command: Command, { isLeader, term, index }: StartResult): void {
    this.#pending.delete(command);
    if (isLeader) this.#entryOf(command, term).indexes.push(index);
  }

  applied(index: number, command: Command): void {
    const entries = [...(this.#entries.get(command)?.values() ?? [])];
    const [entry, other] = entries.filter(({ indexes }) => indexes.includes(index));
    if (entry !== undefined && other === undefined) this.#terms.set(index, entry.term);
  }

  /** Returns undefined unless the log and its first index are certain. */
  logOn({ state, snapshot }: GoDisk): Log | undefined {
    if (state.length === 0) return this.#layout && EMPTY_LOG;
    if (this.#logs.has(state)) return this.#logs.get(state);
    const log = this.logIn([...readGobs(state)], snapshot.length === 0 ? 0 : readGob(snapshot));
    this.#logs.set(state, log);
    return log;
  }

  /** `values` are the decoded state. */
  logIn(values: readonly unknown[], snapshotIndex: unknown): Log | undefined {
    const lists = new Map(values.flatMap((it, at) => [...listsIn(it, `${at}`)]));
    if (this.#layout === undefined) this.#findLayout(lists);
    const items = this.#layout && lists.get(this.#layout.path);
    return items && isCount(snapshotIndex) ? this.#logOf(items, snapshotIndex) : undefined;
  }

  #entryOf(command: Command, term: number): StartedEntry {
    const byTerm = getOrAdd(this.#entries, command, () => new Map<unknown, StartedEntry>());
    return getOrAdd(byTerm, term, () => ({ term, command, indexes: [] }));
  }

  /** Returns undefined for an item that no call of `Start` explains, such as a placeholder. */
  #entryIn(item: Item, layout: Layout): StartedEntry | undefined {
    const { [layout.command]: command, [layout.term]: term } = item;
    if (!isCount(term) || term === 0) return undefined;
    if (this.#pending.has(command)) return this.#entryOf(command as Command, term);
    return this.#entries.get(command)?.get(term);
  }

  #findLayout(lists: ReadonlyMap<string, readonly Item[]>): void {
    const layouts = [...lists].flatMap(([path, items]) => {
      const last = items.at(-1) ?? {};
      const terms = Object.keys(last).filter((it) => /term/i.test(it));
      const others = Object.keys(last).filter((it) => !/term|index|idx/i.test(it));
      // A Raft that hides its no-ops from the service has other indexes than `Start` returns.
      const ownIndexes = Object.keys(last).filter((it) => /index|idx/i.test(it) && last[it] !== 0);
      return terms
        .flatMap((term) => others.map((command) => ({ path, term, command })))
        .filter((layout) => {
          const entry = this.#entryIn(last, layout);
          return entry && ownIndexes.every((it) => entry.indexes.includes(last[it] as number));
        });
    });
    if (layouts.length !== 1) return;
    this.#layout = layouts[0];
    this.#logs = new WeakMap();
  }

  #logOf(items: readonly Item[], snapshotIndex: number): Log | undefined {
    const all = items.map((it) => this.#entryIn(it, this.#layout as Layout));
    const hasTerm = Number(items[0]?.[(this.#layout as Layout).term]) > 0;
    // This is a wrong entry, or the placeholder of a snapshot that has been erased.
    if (hasTerm && snapshotIndex === 0 && !all.some(Boolean)) return undefined;
    // Many logs start with a placeholder, and some keep entries that the snapshot includes.
    if (all[0] === undefined) all.shift();
    const fits = (entry: StartedEntry | undefined, index: number): boolean =>
      entry !== undefined &&
      (entry.indexes.includes(index) ||
        (this.#pending.has(entry.command) && index > snapshotIndex));
    const [first, other] = [...new Set([snapshotIndex + 1, ...(all[0]?.indexes ?? [])])].filter(
      (start) => start <= snapshotIndex + 1 && all.every((it, at) => fits(it, start + at)),
    );
    if (first === undefined || other !== undefined) return undefined;
    const entries = all.slice(snapshotIndex + 1 - first) as Entry[];
    return { snapshotIndex, snapshotTerm: this.#terms.get(snapshotIndex), entries };
  }
}

function* listsIn(value: unknown, path: string): Generator<[path: string, items: Item[]]> {
  if (Array.isArray(value)) yield [path, value.map(Object)];
  else if (typeof value === 'object' && value !== null)
    for (const [name, field] of Object.entries(value)) yield* listsIn(field, `${path}.${name}`);
}
