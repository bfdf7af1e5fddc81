/**
 * The main thread's side of the directory, which assigns ids to names. A name keeps its id while it
 * is in use, including while its actor is dead but can be restarted. A released name keeps its id
 * until the table is full. The slot that was released longest ago is then reused under a new id.
 */
import type { Address } from '../../../actors/ports.js';
import { GENERATIONS, generationOf, idOfSlot, slotOf } from '../router/address-id.js';
import { splitAddress } from '../router/server-address.js';
import {
  Directory,
  directoryBuffer,
  encodeName,
  NAMES_MAX_DEFAULT,
  NOWHERE,
} from '../router/thread-directory.js';
import { ConclaveError } from '../support/errors.js';

/** How many evicted names keep their exact incarnation number; see `#lastIncarnationOf`. */
const FORGOTTEN_MAX = 16_384;

export interface RegistrarOptions {
  /** Default `NAMES_MAX_DEFAULT`. */
  readonly capacity?: number;
  /** See `Directory.versionCell`. Default: a new cell. */
  readonly versionCell?: Int32Array | undefined;
  /** Called when a name has received an id. */
  readonly onAdded?: (name: Address) => void;
  /** Called before a name loses its id. All state about that name must be discarded. */
  readonly onForgotten?: (name: Address) => void;
}

/** @internal */
export class Registrar extends Directory {
  readonly #options: RegistrarOptions;
  /** The ids of released names, oldest first. */
  readonly #gone = new Set<number>();
  /** The last incarnation number of each evicted name, oldest first. */
  readonly #evictedIncarnations = new Map<Address, number>();
  /** An upper bound on the incarnation number of any name that is in neither table. */
  #otherIncarnationsMax = 0;

  constructor(options: RegistrarOptions) {
    super(directoryBuffer(options.capacity ?? NAMES_MAX_DEFAULT), options.versionCell);
    this.#options = options;
  }

  /**
   * Returns the id of a name, assigning one if necessary. Throws `NAMES_EXHAUSTED` if the table is
   * full.
   */
  register(name: Address): number {
    const known = this.idOf(name);
    if (known !== undefined) return known;
    const bytes = encodeName(name);
    const id = this.size < this.capacity ? idOfSlot(this.size, 0) : this.#evictOldest();
    this.rename(slotOf(id), id, bytes, this.#lastIncarnationOf(name));
    this.#options.onAdded?.(name);
    return id;
  }

  /**
   * Returns the entry through which the router reaches an address, such as `@b` for `counter@b`.
   * Registering the address itself would make the router drop its messages as undeliverable.
   */
  entryOf(name: Address): Address {
    const { home } = this;
    const address = splitAddress(name);
    if (home === undefined || address === undefined || this.idOf(name) !== undefined) return name;
    if (address.server !== this.nameOf(home)) return address.server;
    return this.idOf(address.name) === undefined ? name : address.name;
  }

  /** Like `register`, for the owner of the name. The name keeps its id until `release`. */
  claim(name: Address): number {
    const id = this.register(name);
    this.#gone.delete(id);
    return id;
  }

  /** Claims all the names, or none of them if the table is full. */
  claimAll(names: readonly Address[]): number[] {
    const ids: number[] = [];
    try {
      for (const name of names) ids.push(this.claim(name));
      return ids;
    } catch (error) {
      for (const id of ids) this.release(id);
      throw error;
    }
  }

  /** Registers this server's own name, so that addresses that end in it resolve locally. */
  claimHome(server: Address): number {
    const id = this.claim(server);
    this.settle(id);
    return id;
  }

  /** Sets the thread and incarnation of a name. */
  place(id: number, thread: number, incarnation: number): void {
    this.write(slotOf(id), thread, incarnation);
  }

  /** Marks a name as unused, so that its slot can be reused. */
  release(id: number): void {
    this.write(slotOf(id), NOWHERE, this.incarnationOf(id));
    this.#gone.add(id);
  }

  /** Evicts the name that was released longest ago, and returns the next id of its slot. */
  #evictOldest(): number {
    const [id] = this.#gone;
    if (id === undefined) {
      const message =
        `all ${this.capacity} names of this system are in use: stop actors and close endpoints ` +
        `that are not needed any more, let more clients share an endpoint, or start the system ` +
        `with a larger 'namesMax'`;
      throw new ConclaveError('NAMES_EXHAUSTED', message);
    }
    const name = this.nameOf(id) as Address;
    this.#gone.delete(id);
    this.#evictedIncarnations.delete(name);
    this.#evictedIncarnations.set(name, this.incarnationOf(id));
    if (this.#evictedIncarnations.size > FORGOTTEN_MAX) {
      const [oldest] = this.#evictedIncarnations as Iterable<[Address, number]>;
      const [oldName, incarnation] = oldest as [Address, number];
      this.#evictedIncarnations.delete(oldName);
      this.#otherIncarnationsMax = Math.max(this.#otherIncarnationsMax, incarnation);
    }
    this.#options.onForgotten?.(name);
    return idOfSlot(slotOf(id), (generationOf(id) + 1) % GENERATIONS);
  }

  /**
   * Returns a name's last incarnation number, or an upper bound if the name was evicted long ago.
   * The number must never decrease. Otherwise a late reply to an earlier incarnation could match a
   * request of a later one.
   */
  #lastIncarnationOf(name: Address): number {
    const incarnation = this.#evictedIncarnations.get(name) ?? this.#otherIncarnationsMax;
    this.#evictedIncarnations.delete(name);
    return incarnation;
  }
}
