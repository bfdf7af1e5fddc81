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
const SUSPICION_MS = 2 * TICK_MS;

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
    const { layout, isDead } = this.#replicas;
    const sinceMs = this.#loop.elapsedMs() - SUSPICION_MS;
    const isAway = (address: Address): boolean =>
      isDead(address) || (this.#suspectedMs.get(serverOf(address)) ?? -Infinity) > sinceMs;
    return layout.voters
      .filter((nodes) => 2 * nodes.map(layout.addressOf).filter(isAway).length >= nodes.length)
      .flat();
  }
}

/** An address without a server part counts as a server of its own. */
function serverOf(address: Address): Address {
  return splitAddress(address)?.server ?? address;
}
