/**
 * Detects that key events from the leaders may have been lost. The signs are a gap in the batch
 * numbers, or a group whose leader has stopped sending heartbeats.
 */
import type { Address } from '../../../../actors/ports.js';
import type { GroupId, ShardConfiguration } from '../../../../machines/shards/configuration.js';
import { splitAddress } from '../../../runtime/router/server-address.js';
import type { BatchNumber } from '../store/key-events.js';

/** A group counts as silent after this many checks in a row without a batch. */
export const SILENT_CHECKS = 5;

/**
 * Removes the server part of an address, because a local replica can be addressed with or without
 * it.
 */
function localName(address: Address): Address {
  return splitAddress(address)?.name ?? address;
}

export class EventGaps {
  /** The number that the next batch of each replica should have. */
  readonly #expected = new Map<Address, BatchNumber>();
  /** The local names of the replicas that have sent a batch since the last check. */
  readonly #senders = new Set<Address>();
  /** For each group, the number of checks since its last batch. */
  #silence = new Map<GroupId, number>();

  /** Records a batch. Returns true if an earlier batch of that replica has not arrived. */
  receive(from: Address, { stream, sequence }: BatchNumber): boolean {
    this.#senders.add(localName(from));
    const known = this.#expected.get(from);
    const expected = known?.stream === stream ? known.sequence : 0;
    // A duplicate, or a batch that was overtaken: its gap has been reported already.
    if (sequence < expected) return false;
    this.#expected.set(from, { stream, sequence: sequence + 1 });
    return sequence > expected;
  }

  /** Called once per heartbeat interval. Returns true if a group has been silent for too long. */
  check({ groups }: Pick<ShardConfiguration, 'groups'>): boolean {
    const silence = new Map<GroupId, number>();
    let isSilent = false;
    for (const { gid, servers } of groups) {
      const hasSent = servers.some((node) => this.#senders.has(localName(node)));
      const checks = hasSent ? 0 : 1 + (this.#silence.get(gid) ?? 0);
      isSilent ||= checks >= SILENT_CHECKS;
      silence.set(gid, checks % SILENT_CHECKS);
    }
    this.#silence = silence;
    this.#senders.clear();
    const replicas = new Set(groups.flatMap(({ servers }) => servers.map(localName)));
    for (const from of this.#expected.keys()) {
      if (!replicas.has(localName(from))) this.#expected.delete(from);
    }
    return isSilent;
  }
}
