/**
 * Where the keys of commands are: in which shard, in several, or, on a port of a cluster, with
 * another port.
 */
import { commandOf, keysOf } from '../../actors/redis/commands.js';
import type { ErrorReply } from '../../actors/redis/reply.js';
import type { Argv, Watched } from '../../actors/redis/request.js';
import { shardOf, slotOf } from '../../actors/redis/slots.js';
import { isOfAllKeys } from '../../actors/redis/splitting.js';
import { addressFor, type PortAddress } from './announced.js';
import type { ClientState } from './client-state.js';
import { refusal } from './local-command.js';
import type { ClientServices } from './port-services.js';

const REDIS_CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot";
/** As Redis Cluster says it to clients that know what to do. */
const CROSS_SLOT_IN_CLUSTER = refusal(REDIS_CROSS_SLOT);
/**
 * Outside a cluster nobody expects it, and many a client shows its words to a person: they say what
 * has happened, and what is possible.
 */
const WITH_ONE_GROUP =
  "With one group of replicas any keys will do: 'conclave admin leave' ends the others";
export const CROSS_SLOT = refusal(
  `${REDIS_CROSS_SLOT}, and this was not executed: the store has several groups, and needs keys ` +
    `with the same {tag} in their names. ${WITH_ONE_GROUP}`,
);
/** Where it cannot be the sum of what each shard does. */
export const ALL_SHARDS = refusal(
  'CROSSSLOT A command on all keys concerns several groups of replicas here, and this was not ' +
    `executed. ${WITH_ONE_GROUP}`,
);
const NOT_SERVED = refusal('CLUSTERDOWN Hash slot not served');

/** More than one shard. */
export const SEVERAL = -1;

export class Placement {
  readonly #services: ClientServices;

  constructor(services: ClientServices) {
    this.#services = services;
  }

  /** There is one shard, and one port. */
  get isTrivial(): boolean {
    return this.#services.shards === 1 && this.#services.cluster === undefined;
  }

  readonly shardOf = (key: Uint8Array): number => shardOf(slotOf(key), this.#services.shards);

  /** The shard that has all of the keys, or `SEVERAL`; an error: this port is not to be asked. */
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

  /** The shard of a transaction: its commands, and the keys that it watches; an error: several. */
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

  /** The shards that this port answers for when a command is about all keys. */
  shardsOf({ gid }: ClientState): readonly number[] {
    const { shards, cluster } = this.#services;
    const owner = cluster?.leaders?.own ?? gid;
    if (cluster !== undefined && owner !== undefined) return cluster.shardsOf(owner);
    return Array.from({ length: shards }, (_, shard) => shard);
  }

  /** As Redis has it there: all keys are in one slot, and with the port that has the slot. */
  #inCluster(client: ClientState, keys: readonly Uint8Array[]): number | ErrorReply {
    const slot = slotOf(keys[0] as Uint8Array);
    for (let at = 1; at < keys.length; at++) {
      if (slotOf(keys[at] as Uint8Array) !== slot) return CROSS_SLOT_IN_CLUSTER;
    }
    const { cluster, shards } = this.#services;
    const owner = cluster?.ownerOf(slot) ?? 0;
    if (cluster?.leaders !== undefined) {
      const address = cluster.leaders.elsewhere(owner);
      return address === undefined ? shardOf(slot, shards) : moved(slot, address);
    }
    if (owner === client.gid) return shardOf(slot, shards);
    const port = cluster?.ports.get(owner);
    if (port === undefined) return NOT_SERVED;
    return moved(slot, addressFor(client, this.#services, port));
  }
}

function moved(slot: number, { host, port }: PortAddress): ErrorReply {
  return refusal(`MOVED ${slot} ${host}:${port}`);
}
