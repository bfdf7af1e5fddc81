/** One group of replicas with fixed names, in one process. It is one shard, with no controller. */
import { signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { installRestore } from '../backup/install-restore.js';
import type { SubjectGroup } from '../backup/take-backup.js';
import type { RsmEndpoint } from '../clients/rsm-endpoint.js';
import { heapAdviceOn } from '../replicas/memory-space.js';
import {
  type Content,
  nodeNames,
  REPLICAS,
  type ReplicaGroupOptions,
} from '../replicas/options.js';
import { Replicas, type ReplicasOptions } from '../replicas/replicas.js';
import { SingleGroupLayout } from './group-layout.js';
import type { StoreClient, Topology } from './topology.js';

type FixedOptions = ReplicasOptions & Pick<ReplicaGroupOptions, 'replicas'>;

export class FixedTopology implements Topology {
  readonly replicas: Replicas<SingleGroupLayout>;
  readonly description: Topology['description'];
  readonly capacity: NonNullable<Topology['capacity']> = {};
  readonly #content: Content;
  readonly #signal: AbortSignal | undefined;
  /** It is reused, because endpoint names are limited. */
  #backupClient: RsmEndpoint | undefined;

  /** Rejects with the errors of `Replicas.open`. */
  static async open(content: Content, given: FixedOptions): Promise<FixedTopology> {
    const names = nodeNames(given.replicas ?? REPLICAS);
    const open = () =>
      installRestore(new SingleGroupLayout(given.dataDir, names, content.name), given);
    return new FixedTopology(await Replicas.open(given, open), content, given);
  }

  private constructor(
    replicas: Replicas<SingleGroupLayout>,
    content: Content,
    given: FixedOptions,
  ) {
    this.replicas = replicas;
    this.description = { content: content.name, shards: 1, isSharded: false };
    this.#content = content;
    this.#signal = signalOf(given);
    if (content.isIndivisible !== true) return;
    // In one process, a user's state machine has only the limits that its options ask for.
    const isUnlimited = given.maxMemory === undefined;
    this.#content = { ...content, input: { ...content.input, isUnlimited } };
    this.capacity = {
      readDisk: given.diskSpace,
      ...(isUnlimited && { memoryWarning: heapAdviceOn }),
    };
  }

  /** Does not wait for an election. A replica with corrupt data stays down. */
  start(): Promise<void> {
    const { replicas } = this;
    const { nodes, founders } = replicas.layout;
    const thread = this.#signal && { signal: this.#signal };
    return replicas.waitForBoot(
      nodes.map((it) => replicas.spawn(it, founders, this.#content, thread)),
    );
  }

  client(): StoreClient {
    const client = this.replicas.groupClient(this.replicas.layout.nodes);
    return { shard: () => client, close: () => client.close() };
  }

  admin(): never {
    throw usage(
      this.#content.isIndivisible
        ? 'admin() needs a cluster: start the state machine with the join option'
        : 'admin() needs a sharded store: start the store with groups: 1 or more',
    );
  }

  nodesOf(gid = 1): readonly string[] {
    if (gid === 1) return this.replicas.layout.nodes;
    throw new ConclaveError('UNKNOWN_GROUP', `this store has one group, and no group ${gid}`);
  }

  async groupsToBackUp(): Promise<readonly SubjectGroup[]> {
    this.#backupClient ??= this.replicas.groupClient(this.nodesOf(), 'backup');
    return [{ gid: 1, generation: '', client: () => this.#backupClient }];
  }

  close(): Promise<void> {
    return this.replicas.close();
  }
}
