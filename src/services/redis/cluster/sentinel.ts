/**
 * The state behind the Sentinel commands: the master names that clients use, and the health of the
 * other servers. Clients such as Jedis ask for the master once and then wait for `+switch-master`.
 * When another server fails, this one publishes that event with its own address.
 */
import type { Address } from '../../../../actors/ports.js';
import { usage } from '../../../runtime/support/errors.js';
import type { PortAddress } from './announced.js';

/** The names that `SENTINEL MASTERS` lists unless others are configured. */
const DEFAULT_MASTER_NAMES: readonly string[] = ['conclave', 'mymaster'];
/** How often the other servers are probed. */
export const PROBE_MS = 1_000;
/** A server is down after this many failed probes in a row. */
const FAILURES_MAX = 2;
/**
 * Events are also published for the master names that clients asked for most recently, up to this
 * many.
 */
const ASKED_NAMES_MAX = 64;
const NAME_BYTES_MAX = 256;

/** What another server reports about itself. */
export interface PeerStatus {
  readonly address: PortAddress;
  /** False while it is starting, cut off or stopping. */
  readonly isServing: boolean;
}

export interface SentinelOptions {
  /** The configured master names. */
  readonly names: readonly string[];
  /** The other servers of the store. */
  readonly peers: () => readonly Address[];
  /** Resolves with undefined if the server does not answer in time. */
  readonly probe: (peer: Address) => Promise<PeerStatus | undefined>;
  /** Whether this server reaches a leader for every shard that any server can serve. */
  readonly canServe: () => Promise<boolean>;
  readonly address: () => PortAddress;
  /** Publishes to this server's own subscribers. */
  readonly publish: (channel: string, message: string) => void;
}

interface Peer {
  /**
   * The address at which the server last served clients. Undefined once `+switch-master` has been
   * published.
   */
  address: PortAddress | undefined;
  /** The number of failed probes in a row. */
  failures: number;
  /** The last probe got no answer, so client queries do not wait for this server. */
  isSilent: boolean;
}

export class Sentinel {
  readonly #options: SentinelOptions;
  readonly #peers = new Map<Address, Peer>();
  /** The most recent name is the last. */
  readonly #askedNames = new Set<string>();
  #isChecking = false;

  constructor(options: SentinelOptions) {
    this.#options = options;
  }

  /** The configured master names. */
  get names(): readonly string[] {
    return this.#options.names;
  }

  /** The number of other servers, including those that are down. */
  get peerCount(): number {
    return this.#options.peers().length;
  }

  /** Whether every other server was serving at its last probe, and no server has been removed. */
  get areAllServing(): boolean {
    const members = this.#options.peers();
    const isServing = (name: Address) => this.#peers.get(name)?.failures === 0;
    return members.length === this.#peers.size && members.every(isServing);
  }

  /** Records a master name that a client uses. The client ignores events with other names. */
  noteName(name: string): void {
    if (name.length > NAME_BYTES_MAX) return;
    this.#askedNames.delete(name);
    this.#askedNames.add(name);
    const [oldest = name] = this.#askedNames;
    if (this.#askedNames.size > ASKED_NAMES_MAX) this.#askedNames.delete(oldest);
  }

  /**
   * Records a probe from another server. That server may get clients and then fail before the next
   * `check`, so its address is taken from its own probes too.
   */
  noteAlive(peer: Address, status?: PeerStatus): void {
    const known = this.#peers.get(peer);
    if (status?.isServing) {
      const alive = { address: status.address, failures: 0, isSilent: false };
      this.#peers.set(peer, Object.assign(known ?? {}, alive));
    } else if (known !== undefined) known.isSilent = false;
  }

  /** The addresses of the other servers that serve clients. */
  async otherAddresses(): Promise<readonly PortAddress[]> {
    const peers = this.#options.peers().filter((peer) => this.#peers.get(peer)?.isSilent !== true);
    const statuses = await Promise.all(peers.map((peer) => this.#options.probe(peer)));
    return statuses.flatMap((status) => (status?.isServing ? [status.address] : []));
  }

  /** Publishes that this server is cut off. */
  publishDown(): void {
    const { host, port } = this.#options.address();
    this.#publishForAll('+sdown', (name) => `master ${name} ${host} ${port}`);
  }

  /** Probes the other servers once, and publishes a failover for each that has gone down. */
  async check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const members = this.#options.peers();
    const all = new Set([...members, ...this.#peers.keys()]);
    await Promise.all([...all].map((name) => this.#probe(name, members.includes(name))));
    const down = [...this.#peers.values()].filter(({ address, failures }) => {
      return address !== undefined && failures >= FAILURES_MAX;
    });
    // A server that is cut off sees all other servers as down. It must not announce itself as their
    // replacement.
    if (down.length > 0 && (await this.#options.canServe())) {
      for (const peer of down) this.#publishSwitch(peer);
    }
    this.#isChecking = false;
  }

  /** A server that was removed from the store counts as down, and is then forgotten. */
  async #probe(name: Address, isMember: boolean): Promise<void> {
    const peer = this.#peers.get(name) ?? { address: undefined, failures: 0, isSilent: false };
    if (isMember || peer.address !== undefined) this.#peers.set(name, peer);
    else this.#peers.delete(name);
    const status = isMember ? await this.#options.probe(name) : undefined;
    peer.isSilent = status === undefined;
    peer.failures = status?.isServing ? 0 : peer.failures + 1;
    if (status?.isServing) peer.address = status.address;
  }

  #publishSwitch(peer: Peer): void {
    const [from, to] = [peer.address as PortAddress, this.#options.address()];
    peer.address = undefined;
    const change = `${from.host} ${from.port} ${to.host} ${to.port}`;
    this.#publishForAll('+switch-master', (name) => `${name} ${change}`);
  }

  #publishForAll(channel: string, messageFor: (name: string) => string): void {
    for (const name of new Set([...this.names, ...this.#askedNames])) {
      this.#options.publish(channel, messageFor(name));
    }
  }
}

/** Validates the `sentinelNames` option. Throws `USAGE`. */
export function masterNamesOf(names: readonly string[] = DEFAULT_MASTER_NAMES): readonly string[] {
  const isName = (name: unknown) => typeof name === 'string' && /^[!-~]{1,256}$/.test(name);
  if (Array.isArray(names) && names.length > 0 && names.every(isName)) return [...new Set(names)];
  throw usage(
    `${JSON.stringify(names)} is not a list of Sentinel master names: give at least one name ` +
      'of 1 to 256 ASCII characters without spaces',
  );
}
