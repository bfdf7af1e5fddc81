/**
 * Maps the keys of a command to a shard. Detects keys that span shards, and in cluster mode
 * redirects keys that belong to another node.
 */

import { shardOf, slotOf } from '../../../../actors/shards/slots.js';
import type { ClientState } from '../clients/client-state.js';
import type { ClientServices } from '../port/port-services.js';
import { refusal } from '../protocol/arguments.js';
import { commandOf, keysOf } from '../store/commands.js';
import type { ErrorReply } from '../store/reply.js';
import type { Argv, Watched } from '../store/request.js';
import { isOfAllKeys } from '../store/splitting.js';

const REDIS_CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot";
/** Redis Cluster's exact text, which cluster clients understand. */
const CROSS_SLOT_IN_CLUSTER = refusal(REDIS_CROSS_SLOT);
/**
 * Outside cluster mode, clients do not expect `CROSSSLOT` and often show the text to a user. These
 * errors therefore explain the cause and the remedy.
 */
const WITH_ONE_GROUP = "To use any keys together, go back to one group with 'conclave admin leave'";
export const CROSS_SLOT = refusal(
  `${REDIS_CROSS_SLOT}, and this was not executed: the store has several groups, and needs keys ` +
    `with the same {tag} in their names. ${WITH_ONE_GROUP}`,
);
/** For a whole-keyspace command that cannot be split into independent per-shard commands. */
export const ALL_SHARDS = refusal(
  'CROSSSLOT A command on all keys spans several groups here, and this was not executed. ' +
    `${WITH_ONE_GROUP}`,
);
const NOT_SERVED = refusal('CLUSTERDOWN Hash slot not served');

/** Used instead of a shard number when the keys span more than one shard. */
export const SEVERAL = -1;

export class Placement {
  readonly #services: ClientServices;

  constructor(services: ClientServices) {
    this.#services = services;
  }

  /** True if there is a single shard and cluster mode is off. */
  get isTrivial(): boolean {
    return this.#services.shards === 1 && this.#services.cluster === undefined;
  }

  readonly shardOf = (key: Uint8Array): number => shardOf(slotOf(key), this.#services.shards);

  /** Returns the shard of the keys, `SEVERAL`, or in cluster mode an error such as `MOVED`. */
  of(client: ClientState, keys: readonly Uint8Array[]): number | ErrorReply {
    const [key] = keys;
    if (key === undefined) return 0;
    if (this.#services.cluster !== undefined) return this.#inCluster(client, keys);
    const shard = this.shardOf(key);
    for (let at = 1; at < keys.length; at++) {
      if (this.shardOf(keys[at] as Uint8Array) !== shard) return SEVERAL;
    }
    return shard;
  }

  /**
   * Returns the shard of a transaction and its watched keys, or `CROSSSLOT` if there are several.
   */
  ofAll(commands: readonly Argv[], watched: readonly Watched[]): number | ErrorReply {
    if (this.isTrivial) return 0;
    const isAlsoElsewhere = commands.some((argv) => {
      const spec = commandOf(argv);
      return spec !== undefined && isOfAllKeys(spec);
    });
    if (isAlsoElsewhere && this.#services.shards > 1) return ALL_SHARDS;
    const keys = [...commands.flatMap((argv) => keysOf(argv)), ...watched.map(([key]) => key)];
    const isCluster = this.#services.cluster !== undefined;
    const places = keys.map(isCluster ? slotOf : this.shardOf);
    if (places.some((it) => it !== places[0])) {
      return isCluster ? CROSS_SLOT_IN_CLUSTER : CROSS_SLOT;
    }
    return keys[0] === undefined ? 0 : this.shardOf(keys[0]);
  }

  /** Returns the shards that a whole-keyspace command covers on this port. */
  shardsOf(client: ClientState): readonly number[] {
    const { shards, cluster } = this.#services;
    if (cluster !== undefined) return cluster.shardsOf(cluster.nodeOfClient(client));
    return Array.from({ length: shards }, (_, shard) => shard);
  }

  /**
   * Applies Redis Cluster's rule: all keys must be in one slot, and this node must own the slot.
   */
  #inCluster(client: ClientState, keys: readonly Uint8Array[]): number | ErrorReply {
    const slot = slotOf(keys[0] as Uint8Array);
    for (let at = 1; at < keys.length; at++) {
      if (slotOf(keys[at] as Uint8Array) !== slot) return CROSS_SLOT_IN_CLUSTER;
    }
    const { cluster, shards } = this.#services;
    const route = cluster?.route(client, slot);
    if (route === 'here') return shardOf(slot, shards);
    return route === undefined ? NOT_SERVED : refusal(`MOVED ${slot} ${route.host}:${route.port}`);
  }
}
