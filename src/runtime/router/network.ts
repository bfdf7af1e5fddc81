/**
 * Controls the network by actor names. The thread host and the simulator both expose it as
 * `network`. It writes the link table, which senders and receivers read.
 *
 * A name may be used before its actor exists. Settings, cuts and partitions then apply when the
 * actor starts.
 */
import type { Address } from '../../../actors/ports.js';
import { checkOptions } from '../support/misspelt.js';
import type { LinkSettings } from './link-settings.js';
import { PLAIN_LINK } from './link-settings.js';
import { DOWN_CUT, DOWN_DISCONNECTED, type LinkCounters, type LinkTable } from './link-table.js';
import { PRESETS, type PresetName } from './presets.js';

type Link = readonly [from: number, to: number];

/** Maps names to ids. `idOf` assigns an id on first use. */
export interface Directory {
  idOf(name: Address): number;
  /** Returns the name's id without assigning one. */
  find(name: Address): number | undefined;
  /** All names that have an id, in the order of their ids. */
  names(): readonly Address[];
  /**
   * Returns the name whose links an address uses. The default is the address itself.
   *
   * @internal
   */
  entryOf?(name: Address): Address;
}

/** Called for each change to the network. `actor` is empty unless the change is about one actor. */
export type FaultListener = (fault: string, actor: Address, detail?: unknown) => void;

/**
 * Traffic counters summed over several links. The labs' RPC count is `sentRequests`.
 *
 * @example
 * const totals: NetworkTotals = system.network.totals();
 * console.log(`${totals.dropped} of ${totals.sent} messages were lost`);
 */
export type NetworkTotals = LinkCounters;

/**
 * Injects network faults between actors (partitions, loss, delay) and counts their traffic. Get
 * one from the `network` property of a system, store or simulation.
 *
 * In a cluster, it controls only this server's links. The actors of another server share their
 * links, so a fault that names `counter@b` applies to all of `@b`.
 *
 * @example
 * const store = await startStore({ replicas: 3, memory: true });
 * store.network.disconnect(await store.leader());
 * store.network.preset('lossy');
 * store.network.heal();
 */
export class Network {
  readonly #table: LinkTable;
  readonly #directory: Directory;
  readonly #onFault: FaultListener;
  readonly #disconnected = new Set<Address>();
  readonly #aliases = new Map<Address, readonly Address[]>();
  #defaults: LinkSettings = PLAIN_LINK;
  #changes = 0;

  constructor(table: LinkTable, directory: Directory, onFault: FaultListener = () => {}) {
    this.#onFault = onFault;
    this.#table = table;
    this.#directory = directory;
  }

  /** All known names, in the order of their ids. */
  get names(): readonly Address[] {
    return this.#directory.names();
  }

  /**
   * Returns each of `names` whose link to or from another of them is down or has faults.
   *
   * @internal
   */
  faultyAmong(names: readonly Address[]): ReadonlySet<Address> {
    const ids = names.map((name) => this.#directory.find(name));
    const isFaulty = (a: number | undefined, b: number | undefined): boolean => {
      if (a === undefined || b === undefined || a === b) return false;
      return !this.#table.isPlain(a, b) || !this.#table.isPlain(b, a);
    };
    return new Set(names.filter((_, at) => ids.some((other) => isFaulty(ids[at], other))));
  }

  /**
   * Makes one name stand for several in all later calls, as a family does for its partitions.
   *
   * @internal
   */
  alias(name: Address, names: readonly Address[]): void {
    this.#aliases.set(name, names);
  }

  /** Increases whenever a link is changed through this object, so that a view knows to refresh. */
  get changes(): number {
    return this.#changes;
  }

  /**
   * Returns a view of this network in which operations on all links affect only the links between
   * `names`. The caller must report later names to the view with `added`.
   */
  among(names: () => readonly Address[]): Network {
    const directory = this.#directory;
    const known = {
      idOf: (name: Address) => directory.idOf(name),
      find: (name: Address) => directory.find(name),
      entryOf: (name: Address) => this.#entryOf(name),
      names,
    };
    return new Network(this.#table, known, this.#onFault);
  }

  /** The host calls this once for each new name, to apply the current defaults to its links. */
  added(name: Address): void {
    const id = this.#directory.idOf(name);
    const others = this.#ids();
    this.#table.setAmong([id], others, this.#defaults);
    this.#table.setAmong(others, [id], this.#defaults);
    if (this.#disconnected.size === 0) return;
    for (const other of this.#directory.names()) this.#applyDisconnected(name, other);
  }

  /**
   * The host calls this before it releases a name's id, to clear the cuts that involve the name.
   */
  forgotten(name: Address): void {
    this.#disconnected.delete(name);
    const id = this.#directory.idOf(name);
    for (const other of this.#directory.names()) {
      const otherId = this.#directory.idOf(other);
      this.#table.setDown(id, otherId, DOWN_CUT | DOWN_DISCONNECTED, false);
      this.#table.setDown(otherId, id, DOWN_CUT | DOWN_DISCONNECTED, false);
    }
  }

  /**
   * Cuts every link between different groups and restores the cut links within each group. Links of
   * actors that are in no group do not change. Throws if a name is in two groups.
   *
   * @example
   * network.partition([['n1'], ['n2', 'n3']]);
   */
  partition(groups: readonly (readonly Address[])[]): void {
    const groupOf = new Map<Address, number>();
    for (const [index, group] of groups.entries()) {
      for (const name of new Set(group.flatMap((it) => this.#entriesOf(it)))) {
        if (groupOf.has(name)) throw new RangeError(`'${name}' is in two groups of the partition`);
        groupOf.set(name, index);
      }
    }
    for (const [a, groupA] of groupOf) {
      for (const [b, groupB] of groupOf) this.#cut(a, b, groupA !== groupB);
    }
    this.#onFault(
      'partition',
      '',
      groups.map((group) => [...group]),
    );
  }

  /** Cuts the link from one actor to another. The opposite direction does not change. */
  cut(from: Address, to: Address): void {
    this.#cut(from, to, true);
    this.#onFault('cut', '', { from, to });
  }

  /** Undoes `cut` for one direction. */
  mend(from: Address, to: Address): void {
    this.#cut(from, to, false);
    this.#onFault('mended', '', { from, to });
  }

  /**
   * Restores all links and reconnects all actors. Settings such as loss and delay do not change.
   */
  heal(): void {
    this.#changes++;
    this.#disconnected.clear();
    const ids = this.#ids();
    for (const from of ids) {
      for (const to of ids) this.#table.setDown(from, to, DOWN_CUT | DOWN_DISCONNECTED, false);
    }
    this.#onFault('healed', '');
  }

  /** Cuts all of an actor's links, including the one to itself. The actor keeps running. */
  disconnect(name: Address): void {
    for (const entry of this.#entriesOf(name)) {
      this.#disconnected.add(entry);
      this.#updateLinksOf(entry);
    }
    this.#onFault('disconnected', name);
  }

  /** Undoes `disconnect`. Links to actors that are still disconnected stay down. */
  connect(name: Address): void {
    for (const entry of this.#entriesOf(name)) {
      this.#disconnected.delete(entry);
      this.#updateLinksOf(entry);
    }
    this.#onFault('connected', name);
  }

  /** Returns false between `disconnect` and `connect` or `heal`. */
  isConnected(name: Address): boolean {
    return this.#entriesOf(name).every((entry) => !this.#disconnected.has(entry));
  }

  /** Whether the link is neither cut nor down because one end is disconnected. */
  isUp(from: Address, to: Address): boolean {
    const link = this.#find(from, to);
    // A name without an id has no cut links, so only a disconnect can apply.
    if (link === undefined) return this.isConnected(from) && this.isConnected(to);
    return this.#table.isUp(...link);
  }

  /** Changes the given settings of the link from one actor to another, and keeps the rest. */
  setLink(from: Address, to: Address, settings: Partial<LinkSettings>): void {
    checkOptions('setLink', settings, PLAIN_LINK);
    this.#changes++;
    for (const link of this.#links(from, to)) {
      this.#table.set(...link, { ...this.#table.get(...link), ...settings });
    }
    this.#onFault('link', '', { from, to, settings });
  }

  /** Returns the current settings of the link from one actor to another. */
  link(from: Address, to: Address): LinkSettings {
    const link = this.#find(from, to);
    return link === undefined ? this.#defaults : this.#table.get(...link);
  }

  /** Applies these settings to all links, including those of future actors. Cuts remain. */
  setAll(settings: LinkSettings): void {
    checkOptions('setAll', settings, PLAIN_LINK);
    this.#changes++;
    this.#defaults = settings;
    const ids = this.#ids();
    this.#table.setAmong(ids, ids, settings);
    this.#onFault('links', '', { settings });
  }

  /** Applies a named preset to all links, like `setAll`. */
  preset(name: PresetName): void {
    const settings = PRESETS[name];
    if (settings === undefined) {
      throw new RangeError(`no preset '${name}'; there are ${Object.keys(PRESETS).join(', ')}`);
    }
    this.setAll(settings);
  }

  /** Returns the counters of the link from one actor to another. */
  counters(from: Address, to: Address): LinkCounters {
    return this.#table.sum(this.#knownIds(from), this.#knownIds(to));
  }

  /** Returns the counters summed over all links. */
  totals(): NetworkTotals {
    const ids = this.#ids();
    return this.#table.sum(ids, ids);
  }

  /** Returns the counters summed over all links into one actor, like the labs' per-server count. */
  totalsInto(name: Address): NetworkTotals {
    return this.#table.sum(this.#ids(), this.#knownIds(name));
  }

  /** @internal Like `totalsInto`, without the links from some senders. */
  totalsExcept(senders: ReadonlySet<Address>, name: Address): NetworkTotals {
    const others = this.#directory.names().filter((it) => !senders.has(it));
    const ids = others.map((it) => this.#directory.idOf(it));
    return this.#table.sum(ids, this.#knownIds(name));
  }

  #cut(from: Address, to: Address, isDown: boolean): void {
    this.#changes++;
    for (const link of this.#links(from, to)) this.#table.setDown(...link, DOWN_CUT, isDown);
  }

  #updateLinksOf(entry: Address): void {
    this.#directory.idOf(entry);
    for (const other of this.#directory.names()) this.#applyDisconnected(entry, other);
  }

  #applyDisconnected(a: Address, b: Address): void {
    this.#changes++;
    const isDown = this.#disconnected.has(a) || this.#disconnected.has(b);
    const idA = this.#directory.idOf(a);
    const idB = this.#directory.idOf(b);
    this.#table.setDown(idA, idB, DOWN_DISCONNECTED, isDown);
    this.#table.setDown(idB, idA, DOWN_DISCONNECTED, isDown);
  }

  /** Returns the first link between two names. The other links of an alias have its settings. */
  #find(from: Address, to: Address): Link | undefined {
    const [fromId] = this.#knownIds(from);
    const [toId] = this.#knownIds(to);
    return fromId === undefined || toId === undefined ? undefined : [fromId, toId];
  }

  /** Returns all links between two names, and assigns ids if necessary. */
  #links(from: Address, to: Address): Link[] {
    const idsOf = (name: Address) => this.#entriesOf(name).map((it) => this.#directory.idOf(it));
    return idsOf(from).flatMap((fromId) => idsOf(to).map((toId): Link => [fromId, toId]));
  }

  #knownIds(name: Address): number[] {
    return this.#entriesOf(name).flatMap((entry) => this.#directory.find(entry) ?? []);
  }

  #entriesOf(name: Address): readonly Address[] {
    return this.#aliases.get(name) ?? [this.#entryOf(name)];
  }

  #entryOf(name: Address): Address {
    return this.#directory.entryOf?.(name) ?? name;
  }

  #ids(): number[] {
    return this.#directory.names().map((name) => this.#directory.idOf(name));
  }
}
