/**
 * Finds the groups whose majority this server does not reach, so that its remote clients try
 * another server. `PartitionWatch` decides the same for all kinds of clients, but waits for several
 * elections, and a client's leases would end meanwhile. This watch may be wrong: a remote client
 * leaves only if another server reports fewer unserved groups.
 */
import type { Address } from '../../../actors/ports.js';
import { TICK_MS } from '../../runtime/gateway/watch.js';
import type { Notice } from '../../runtime/host/notices.js';
import { splitAddress } from '../../runtime/router/server-address.js';
import type { EventLoop } from '../../runtime/support/event-loop.js';
import type { RelayStore } from './relay-store.js';

/** The gateway repeats its notice at each tick for as long as the peer is silent. */
export const SUSPICION_MS = 2 * TICK_MS;

type WatchedReplicas = Pick<RelayStore['replicas'], 'layout' | 'isDead'>;

export class QuorumWatch {
  readonly #replicas: WatchedReplicas;
  readonly #loop: EventLoop;
  /** When each server was last reported to be silent. */
  readonly #suspectedMs = new Map<Address, number>();

  constructor(replicas: WatchedReplicas, loop: EventLoop) {
    this.#replicas = replicas;
    this.#loop = loop;
  }

  suspect({ node, silentMicros }: Extract<Notice, { type: 'suspect' }>): void {
    const isServer = node === serverOf(node);
    if (isServer && silentMicros > 0) this.#suspectedMs.set(node, this.#loop.elapsedMs());
  }

  /** All replicas of the groups in which at least half of the voters are silent or down. */
  get nodesWithoutQuorum(): readonly string[] {
    const { voters, addressOf } = this.#replicas.layout;
    return voters
      .filter((nodes) => 2 * nodes.map(addressOf).filter(this.#isAway).length >= nodes.length)
      .flat();
  }

  /** Whether most servers are silent or down. They may still reach each other. */
  get isInMinority(): boolean {
    const { voters, addressOf } = this.#replicas.layout;
    const nodes = voters.flat().map(addressOf);
    const present = nodes.filter((it) => !this.#isAway(it));
    return 2 * new Set(present.map(serverOf)).size < new Set(nodes.map(serverOf)).size;
  }

  readonly #isAway = (address: Address): boolean => {
    const suspectedMs = this.#suspectedMs.get(serverOf(address)) ?? -Infinity;
    return this.#replicas.isDead(address) || suspectedMs > this.#loop.elapsedMs() - SUSPICION_MS;
  };
}

/** An address without a server part counts as a server of its own. */
export function serverOf(address: Address): Address {
  return splitAddress(address)?.server ?? address;
}
