/**
 * Runs the Redis front end in the simulator, between client sockets and replicas. Only this file
 * knows the front end's internals; the other files check bytes.
 */
import type { Micros } from '../../../../../actors/ports.js';
import type { ClientSocket } from '../../../../services/redis/clients/client-socket.js';
import { ClientState } from '../../../../services/redis/clients/client-state.js';
import { Settings } from '../../../../services/redis/clients/settings.js';
import { CONNECTION_COMMANDS } from '../../../../services/redis/commands/connection-commands.js';
import * as messaging from '../../../../services/redis/commands/subscription-commands.js';
import { Connection } from '../../../../services/redis/dispatch/connection.js';
import { Execution } from '../../../../services/redis/dispatch/execution.js';
import type { ClientServices } from '../../../../services/redis/port/port-services.js';
import { ErrorCounts } from '../../../../services/redis/protocol/error-counts.js';
import { Monitors } from '../../../../services/redis/pubsub/monitors.js';
import { Subscriptions } from '../../../../services/redis/pubsub/subscriptions.js';
import { Tracking } from '../../../../services/redis/pubsub/tracking.js';
import { HiddenGrowth } from '../../../../services/redis/requests/hidden-growth.js';
import { ScriptTexts } from '../../../../services/redis/requests/script-texts.js';
import {
  createStore,
  type Store,
  type StoreClient,
} from '../../../../services/redis/requests/store.js';
import { type CallingEndpoint, RsmEndpoint } from '../../../../store/clients/rsm-endpoint.js';
import { WatchedGroup } from '../../shards/replica.js';
import type { SimThread } from '../../sim-thread.js';

export interface PortOptions {
  readonly controllers: readonly string[];
  readonly sessionTtlMicros: Micros;
  readonly shards: number;
  /** A client gets an error if the store has not replied within this time. */
  readonly requestMs: number;
  /** The timeout of one network request, which is then retried. */
  readonly requestTimeoutMs: number;
  /** The limit on bytes in flight to the store. Beyond it, connections wait. */
  readonly storeBytesMax: number;
  /** The timeouts for an incomplete request, and for a client that does not read its replies. */
  readonly partialMs: number;
  readonly stalledMs: number;
}

/** The components that an injected bug can replace. */
export interface PortParts {
  readonly store: (correct: Store) => Store;
  readonly execution: typeof Execution<ClientServices>;
  readonly endpoint: (correct: CallingEndpoint, thread: SimThread) => CallingEndpoint;
  readonly shards: (correct: StoreClient, thread: SimThread) => StoreClient;
  readonly socket: (correct: ClientSocket, thread: SimThread) => ClientSocket;
  /** The state machine of a group. */
  readonly group: typeof WatchedGroup;
}

export const CORRECT_FRONT_END: PortParts = {
  store: (correct) => correct,
  execution: Execution<ClientServices>,
  endpoint: (correct) => correct,
  shards: (correct) => correct,
  socket: (correct) => correct,
  group: WatchedGroup,
};

export class PortProcess {
  readonly #thread: SimThread;
  readonly #endpoint: CallingEndpoint;
  readonly #shards: RsmEndpoint;
  readonly #services: ClientServices & { space: ClientServices['space'] };
  readonly #execution: Execution<ClientServices>;
  readonly #parts: PortParts;
  readonly #clients = new Map<number, Connection>();
  readonly #dead = new Set<string>();
  #clientCount = 0;

  constructor(
    thread: SimThread,
    endpoint: CallingEndpoint,
    now: () => Micros,
    options: PortOptions,
    parts: PortParts,
  ) {
    const { controllers, sessionTtlMicros, requestMs, requestTimeoutMs } = options;
    this.#thread = thread;
    this.#parts = parts;
    this.#endpoint = parts.endpoint(endpoint, thread);
    this.#shards = new RsmEndpoint(this.#endpoint, now, {
      nodes: controllers,
      sessionTtlMicros,
      requestTimeoutMs,
      isDead: (node) => this.#dead.has(node),
      isMoreNear: () => this.#clients.size > 1,
      loop: thread,
    });
    const client = parts.shards(this.#shards.client, thread);
    const bytesMax = options.storeBytesMax;
    const store = parts.store(createStore(client, { requestMs, bytesMax, loop: thread }));
    this.#services = servicesOf(store, this.#clients, options);
    // `PUBSUB` asks the other servers, which the simulator does not connect.
    const { pubsub: _, ...subscriptionCommands } = messaging.SUBSCRIPTION_COMMANDS;
    this.#execution = new parts.execution(
      this.#services,
      new Map(Object.entries({ ...CONNECTION_COMMANDS, ...subscriptionCommands })),
      thread,
    );
    thread.every(SWEEP_MS, () => {
      for (const client of this.#clients.values()) client.check(thread.unixMs());
    });
  }

  accept(given: ClientSocket): void {
    const socket = this.#parts.socket(given, this.#thread);
    const id = ++this.#clientCount;
    const address = `127.0.0.1:${id}`;
    const connectedMs = this.#thread.unixMs();
    const options = { id, address, localAddress: address, connectedMs, isAuthenticated: true };
    const connection = new Connection({
      socket,
      state: new ClientState(options),
      services: this.#services,
      execution: this.#execution,
      onClose: () => this.#clients.delete(id),
      loop: this.#thread,
    });
    this.#clients.set(id, connection);
  }

  /** This notification may come late or never. */
  nodeDied(node: string): void {
    this.#dead.add(node);
    this.#shards.nodeDied(node);
  }

  nodeLives(node: string): void {
    this.#dead.delete(node);
  }

  /** While the disk is full, commands that add data are refused. */
  diskIsShort(isShort: boolean): void {
    this.#services.space = { freeBytes: isShort ? 0 : 2, reserveBytes: 1 };
  }

  /** Stops accepting requests, and answers the pending ones. */
  drain(): void {
    for (const client of this.#clients.values()) client.end();
  }

  /** Whether no client has a pending request. */
  get isQuiet(): boolean {
    return [...this.#clients.values()].every(({ isQuiet }) => isQuiet);
  }

  /** The resources held for requests. All must be 0 at the end of a run. */
  get accounts(): Readonly<Record<string, number>> {
    const { store } = this.#services;
    const clients = [...this.#clients.values()];
    return {
      'requests to shards': store.client.pending.requests,
      'bytes of requests': store.client.pending.bytes,
      'requests on the network': this.#endpoint.openCount,
      'unparsed bytes': clients.reduce((sum, { inputBytes }) => sum + inputBytes, 0),
    };
  }
}

const SWEEP_MS = 1_000;

function servicesOf(
  store: Store,
  clients: ReadonlyMap<number, Connection>,
  { shards, requestMs, partialMs, stalledMs }: PortOptions,
): ClientServices {
  const subscriptions = new Subscriptions();
  return {
    input: {
      times: { requestMs, partialMs, stalledMs, authMs: stalledMs, idleMs: 0 },
      passwordDigest: undefined,
      about: { version: 'simulated' },
    },
    counters: {
      connections: 0,
      refusedConnections: 0,
      commands: 0,
      inputBytes: 0,
      outputBytes: 0,
      cutConnections: 0,
    },
    clients,
    store,
    space: undefined,
    memory: undefined,
    growth: new HiddenGrowth(),
    errors: new ErrorCounts(),
    scripts: new ScriptTexts(),
    shards,
    cluster: undefined,
    announced: { host: undefined, port: 0 },
    port: 6380,
    isPassword: () => false,
    subscriptions,
    settings: new Settings(),
    monitors: new Monitors(),
    tracking: new Tracking((id) => clients.get(id)),
    publish: (publication) => subscriptions.publish(publication),
  };
}
