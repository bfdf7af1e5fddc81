/** The ports of a `ClusterServer` that its store provides: the table, and the other servers. */
import { serverOf as serverOfNode } from '../../../../machines/topology/layout.js';
import type { Timer } from '../../../runtime/support/event-loop.js';
import type { Store } from '../../../store/store.js';
import type { ShardedTopology } from '../../../store/topology/sharded-topology.js';
import { serverOf } from '../messaging/addresses.js';
import { sharedNumbers } from '../threads/feed.js';
import type { ClusterServer, ServerPorts } from './server.js';
import { TableClient } from './table/client.js';
import { PROCESS_LOOP } from './thread-link.js';

/** The name of each server's endpoint in the store's actor system. */
const ENDPOINT = 'system';
/** The notice of an election may be lost, so the replicas are also asked this often. */
const SURVEY_MS = 2_000;
/** A leadership transfer interrupts the commits, so a failed one is not repeated at once. */
const TRANSFER_AGAIN_MS = 2_000;

export class StorePorts
  implements Omit<ServerPorts, 'loadDrivers' | 'report' | 'toCaller' | 'localMemory'>
{
  readonly loop = PROCESS_LOOP;
  readonly sharedNumbers = sharedNumbers;
  readonly table: TableClient;
  readonly transmit: ServerPorts['transmit'];
  /** Gets the messages and the changes, once it exists. */
  server: ClusterServer | undefined;
  readonly #topology: ShardedTopology;
  #leader: { readonly node: string; readonly term: number } | undefined;
  #transferAtMs = 0;
  readonly #timer: Timer;

  constructor(store: Store<ShardedTopology>) {
    const { topology, replicas } = store;
    const client = store.client().shard(0);
    const endpoint = replicas.system.endpoint(ENDPOINT);
    this.#topology = topology;
    this.table = new TableClient((kind, bytes, done) => {
      let isCancelled = false;
      const request = client.requestWithin(kind, bytes, undefined, (outcome) => {
        if (outcome.ok && !isCancelled) done(outcome.result);
      });
      return () => {
        isCancelled = true;
        if (!request.isOver) client.giveUp(request);
      };
    }, this.loop);
    this.transmit = (server, payload) => {
      if (endpoint.isClosed || !this.isConnected(server)) return;
      endpoint.send({ to: `${ENDPOINT}@${server}`, kind: 'systemRelay', payload });
    };
    endpoint.onMessage = ({ from, payload }) =>
      this.server?.receive(serverOf(from).slice(1), payload);
    endpoint.onNotice((notice) => notice.type === 'elected' && this.#elected(notice));
    replicas.events.on('reachable', () => this.server?.reconsider());
    this.#timer = this.loop.every(SURVEY_MS, () => void this.survey());
  }

  close(): void {
    this.server = undefined;
    this.loop.cancel(this.#timer);
  }

  readonly servers: ServerPorts['servers'] = () => {
    return this.#topology.replicas.layout.current.servers ?? [];
  };

  readonly isConnected = (server: string): boolean => {
    return this.#topology.peers?.isReachable(server) === true;
  };

  readonly leader = (): string | undefined => {
    return this.#leader && serverOfNode(this.#topology.replicas.layout.current, this.#leader.node);
  };

  readonly requestLeadership = (): void => {
    const { replicas } = this.#topology;
    const own = this.#topology.nodesOf(1).filter(replicas.layout.isHere);
    if (this.#leader === undefined || this.loop.elapsedMs() < this.#transferAtMs) return;
    this.#transferAtMs = this.loop.elapsedMs() + TRANSFER_AGAIN_MS;
    replicas.stepDown(this.#leader.node, own).catch(() => {});
  };

  /** Asks the replicas for their leader. */
  async survey(): Promise<void> {
    const { leader } = await this.#topology.replicas.survey(this.#topology.nodesOf(1));
    if (leader !== undefined) this.#elected({ node: leader.id, term: leader.currentTerm });
  }

  #elected({ node: address, term }: { readonly node: string; readonly term: number }): void {
    const { addressOf } = this.#topology.replicas.layout;
    const node = this.#topology.nodesOf(1).find((it) => [it, addressOf(it)].includes(address));
    if (node === undefined || term <= (this.#leader?.term ?? 0)) return;
    this.#leader = { node, term };
    this.server?.reconsider();
  }
}
