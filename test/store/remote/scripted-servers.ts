/** Servers without sockets or replicas. A test decides what each one sends to its client. */

import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { FrameReader } from '../../../src/runtime/gateway/frames.js';
import type { Connection, DialHandler, Transport } from '../../../src/runtime/gateway/transport.js';
import {
  clientFrame,
  messageIn,
  type RelayedCall,
  type ServerStatus,
  TO_CLIENT,
  TO_SERVER,
  type ToClient,
  type Welcome,
} from '../../../src/store/remote/client-protocol.js';
import { NODE_PORTS } from '../../../src/store/remote/node-ports.js';
import { type RemoteOptions, RemoteStore } from '../../../src/store/remote/remote-store.js';
import { clusterCandidates } from '../../../src/store/remote/server-connector.js';
import { ManualLoop } from '../clients/manual-loop.js';

export const STATUS: ServerStatus = {
  nodes: ['n1'],
  clusterVersion: CLUSTER_VERSION,
  shortages: [],
  members: [],
  unservedNodes: [],
  restoredFrom: '',
  member: '',
  elections: 0,
  heartbeatMs: 500,
  fullShards: [],
  mayPeerServeMore: false,
  hasPeerConfirmedLeader: false,
};
export const WELCOME: Welcome = {
  address: 'me',
  proof: '',
  cluster: 'own',
  content: 'kv',
  shards: 1,
  isSharded: false,
  sessionTtlMicros: 1e9,
};

export const frameOf = (message: ToClient): Buffer => Buffer.from(clientFrame(TO_CLIENT, message));
export const refusal = (isFinal: boolean): Buffer =>
  frameOf({ type: 'refused', reason: 'no', isFinal });

export function welcome(fields: Partial<Welcome & ServerStatus> = {}): Buffer {
  return frameOf({
    type: 'welcome',
    welcome: { ...WELCOME, ...fields },
    status: { ...STATUS, ...fields },
  });
}

/** The bytes that a server sends first, or the reason with which its connection closes. */
export type Greeting = Buffer | string;

export class ScriptedServers {
  readonly loop = new ManualLoop();
  readonly warnings: string[] = [];
  readonly connections = new Set<DialHandler>();
  readonly calls: RelayedCall[] = [];
  readonly store: RemoteStore;
  /** By host name. The client is given the hosts that are listed at first. */
  greetings: Record<string, Greeting>;
  /** The hosts that the client has dialled, in order. */
  readonly dialled: string[] = [];
  /** The host at which TCP connects, by dialled host. Other hosts report no endpoint. */
  endpoints: Record<string, string> = {};
  readonly #latest = new Map<string, DialHandler>();

  constructor(greetings: Record<string, Greeting>, options: Partial<RemoteOptions> = {}) {
    const { loop } = this;
    this.greetings = greetings;
    const given = Object.keys(greetings).map((host) => ({ host, port: 1 }));
    const candidates = clusterCandidates(given, loop, ({ host }) => host !== 'forbidden');
    this.store = new RemoteStore(
      { content: 'kv', role: 'caller', transport: this, candidates, ...options },
      { ...NODE_PORTS, loop, warn: (code) => this.warnings.push(code) },
    );
  }

  dial(...[{ host }, client]: Parameters<Transport['dial']>): Connection {
    const greeting = this.greetings[host] ?? 'connection refused';
    this.dialled.push(host);
    this.#latest.set(host, client);
    this.connections.add(client);
    this.loop.soon(() => {
      const endpoint = this.endpoints[host];
      if (endpoint !== undefined) client.reached?.({ host: endpoint, port: 1 });
      if (typeof greeting === 'string') client.closed(greeting);
      else client.received(greeting);
    });
    const destroy = (): void => {
      if (this.connections.delete(client)) this.loop.soon(() => client.closed(undefined));
    };
    const reader = new FrameReader((body) => {
      const message = messageIn(TO_SERVER, body);
      if (message.type === 'call') this.calls.push(message);
    });
    const write = (parts: readonly Uint8Array[]): void => {
      for (const part of parts) reader.tryRead(Buffer.from(part));
    };
    return { write, waitingBytes: 0, end: destroy, destroy };
  }

  connect(): ReturnType<RemoteStore['connect']> {
    const result = this.store.connect(undefined);
    this.loop.advance();
    return result;
  }

  send(bytes: Buffer): void {
    for (const client of [...this.connections]) client.received(bytes);
    this.loop.advance();
  }

  /** Sends the bytes on the latest connection to one host. */
  sendFrom(host: string, bytes: Buffer): void {
    this.#latest.get(host)?.received(bytes);
    this.loop.advance();
  }

  /** The hosts to which the client has an open connection. */
  get connected(): string[] {
    return [...this.#latest].flatMap(([host, it]) => (this.connections.has(it) ? [host] : []));
  }

  /** Closes the latest connection to one host, which then refuses new ones. */
  stop(host: string): void {
    this.greetings = { ...this.greetings, [host]: 'connection refused' };
    this.#latest.get(host)?.closed(undefined);
    this.loop.advance();
  }

  /** Closes the connections. The client then finds these servers. */
  restart(greetings: Record<string, Greeting>, reason?: string): void {
    this.greetings = greetings;
    for (const client of [...this.connections]) client.closed(reason);
    this.loop.advance();
  }

  /** The number of connections and timers, each of which would keep a process alive. */
  handleCount(): number {
    this.loop.advance();
    return this.connections.size + this.loop.timers.length;
  }
}
