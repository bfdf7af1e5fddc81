/**
 * A server's connections to remote callers. They use the protocol of the store's clients, but carry
 * only the frames of sessions (`cluster/calls/`), and never reach a replica. A connection through
 * the data directory may also carry admin commands.
 */

import { hasClusterVersion8 } from '../../../../../actors/cluster-version.js';
import { concatenate } from '../../../../../actors/codec/bytes.js';
import type { Connection, ConnectionHandler } from '../../../../runtime/gateway/transport.js';
import { messageOf } from '../../../../runtime/support/errors.js';
import type { Timer } from '../../../../runtime/support/event-loop.js';
import { type AttachPort, listenForAttach } from '../../../../store/remote/attach-port.js';
import { ClientConnection } from '../../../../store/remote/client-connection.js';
import type { Authenticate } from '../../../../store/remote/client-protocol.js';
import {
  HEARTBEAT_MS,
  type RelayedCall,
  type ServerStatus,
  type ToClient,
} from '../../../../store/remote/client-protocol.js';
import { NODE_PORTS } from '../../../../store/remote/node-ports.js';
import { CALLERS_MAX } from '../calls/caller-registry.js';
import { randomId } from '../table/client.js';
import { type Command, encodeOutcome, wordsIn } from './admin-call.js';

/** A status lists this node as unserved while the server knows no active server. */
const ACTORS = 'actors';

/** The state of a server. `elections` is the epoch of the active server. */
export interface PortStatus extends Partial<ServerStatus> {
  readonly clusterVersion: number;
  /** The id of the cluster, or ''. */
  readonly cluster: string;
  readonly reachesActors: boolean;
}

export interface PortOwner {
  /** Returns the reason instead if the server takes no callers now. */
  status(): PortStatus | string;
  receive(connection: number, frame: Uint8Array): void;
  readonly administer: Command;
}

export class CallerPort {
  readonly #owner: PortOwner;
  readonly #clients = new Map<number, ClientConnection>();
  /** It starts at random, because frames for the callers of an earlier process may still arrive. */
  #lastNumber = randomId(NODE_PORTS.loop);
  /** It runs only while a caller is connected. */
  #heartbeat: Timer | undefined;
  #attachPort: AttachPort | undefined;
  #hasVersion8 = false;
  #isClosed = false;

  constructor(owner: PortOwner) {
    this.#owner = owner;
  }

  /** A system must also run where it may not listen, so a failure is only a warning. */
  async openDirectory(dataDir: string, warn: (message: string) => void): Promise<void> {
    try {
      this.#attachPort = await listenForAttach(dataDir, (...given) => this.accept(...given));
      if (this.#isClosed) this.#attachPort.close();
    } catch (error) {
      warn(`other processes cannot connect through ${dataDir}: ${messageOf(error)}`);
    }
  }

  /** Only the data directory's port passes `authenticate`. */
  accept(connection: Connection, authenticate?: Authenticate): ConnectionHandler {
    const { loop, hashSecret } = NODE_PORTS;
    const number = ++this.#lastNumber;
    const client = new ClientConnection(connection, {
      hashSecret,
      greet: (address, { token }) => this.#greet(address, authenticate ? authenticate(token) : ''),
      frame: (frame) => this.#takesFrames() && this.#owner.receive(number, frame),
      relay: (call, _address, done) => (authenticate ? this.#administer(call, done) : done()),
      activated: () => {},
      closed: () => {
        this.#clients.delete(number);
        if (this.#clients.size === 0) loop.cancel(this.#heartbeat);
      },
    });
    if (this.#clients.size === 0) this.#heartbeat = loop.every(HEARTBEAT_MS, () => this.#tick());
    this.#clients.set(number, client);
    return client;
  }

  send(connection: number, frame: readonly Uint8Array[]): void {
    const client = this.#clients.get(connection);
    if (client === undefined) return;
    ClientConnection.broadcast([client], { type: 'frame', payload: concatenate(frame) });
  }

  /** Sends the status now, so that the callers learn of a new active server at once. */
  announce(): void {
    if (this.#clients.size === 0) return;
    const status = this.#owner.status();
    if (typeof status === 'string') this.#disconnectAll();
    else
      ClientConnection.broadcast(this.#clients.values(), { type: 'status', status: whole(status) });
  }

  close(): void {
    this.#isClosed = true;
    this.#attachPort?.close();
    this.#disconnectAll();
  }

  #greet(address: string, proof: string | undefined): ToClient {
    const refusal = (reason: string): ToClient => ({ type: 'refused', reason, isFinal: false });
    if (proof === undefined) return refusal('wrong token');
    const status = this.#isClosed ? 'it is stopping' : (this.#whyFull() ?? this.#owner.status());
    if (typeof status === 'string') return refusal(status);
    const store = { content: 'system', shards: 1, isSharded: false, sessionTtlMicros: 0 };
    const welcome = { ...store, address, proof, cluster: status.cluster };
    return { type: 'welcome', welcome, status: whole(status) };
  }

  /** A caller may have connected before this server learned of the cluster's upgrade. */
  #takesFrames(): boolean {
    if (this.#hasVersion8) return true;
    const status = this.#owner.status();
    if (typeof status === 'string') return false;
    this.#hasVersion8 = hasClusterVersion8({ clusterVersion: () => status.clusterVersion });
    return this.#hasVersion8;
  }

  #whyFull(): string | undefined {
    const others = this.#clients.size - 1;
    if (others >= CALLERS_MAX) return `it already has ${CALLERS_MAX} callers: close some`;
    return NODE_PORTS.descriptorShortage?.(others);
  }

  #administer(call: RelayedCall, done: (reply?: Uint8Array) => void): void {
    const words = wordsIn(call);
    if (words === undefined) done();
    else void encodeOutcome(this.#owner.administer(words)).then(done);
  }

  #tick(): void {
    for (const client of this.#clients.values()) client.tick();
    this.announce();
  }

  #disconnectAll(): void {
    for (const client of this.#clients.values()) client.destroy();
  }
}

function whole({ cluster: _, reachesActors, ...given }: PortStatus): ServerStatus {
  return {
    nodes: [ACTORS],
    unservedNodes: reachesActors ? [] : [ACTORS],
    mayPeerServeMore: !reachesActors,
    hasPeerConfirmedLeader: false,
    heartbeatMs: HEARTBEAT_MS,
    elections: 0,
    shortages: [],
    fullShards: [],
    members: [],
    member: '',
    restoredFrom: '',
    ...given,
  };
}
