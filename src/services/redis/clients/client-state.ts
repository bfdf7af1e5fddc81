/** Per-connection state that persists between commands. */

import type { GroupId } from '../../../../machines/shards/configuration.js';
import { hostIn } from '../../../runtime/support/addresses.js';
import { THREAD_LOOP } from '../../../runtime/support/event-loop.js';
import type { ProtocolVersion } from '../protocol/reply-writer.js';
import type { Argv, Watched } from '../store/request.js';

/** The commands queued since `MULTI`. */
export interface Collected {
  readonly commands: Argv[];
  sizeBytes: number;
  /** A command was rejected while queueing, so `EXEC` will fail. */
  isAborted: boolean;
  /** A queued command is not a key command, so it may read or change the connection's state. */
  usesConnection: boolean;
  /** A queued command may subscribe or publish: it is a pub/sub command or a script. */
  hasSideEffects: boolean;
}

export class ClientState {
  readonly id: number;
  readonly address: string;
  readonly localAddress: string;
  /** In cluster mode, the group whose port the client connected to. */
  readonly gid: GroupId | undefined;
  readonly connectedMs: number;
  version: ProtocolVersion = 2;
  name = '';
  libraryName = '';
  libraryVersion = '';
  isAuthenticated: boolean;
  passwordFailures = 0;
  lastCommand = '';
  lastUsedMs: number;
  collected: Collected | undefined;
  watched: Watched[] = [];
  /** The client's subscriptions. Undefined until it first subscribes. */
  subscribed: Subscribed | undefined;
  /** The size of the large arguments that are being uploaded to the store. */
  uploadBytes = 0;
  /** The state of `CLIENT TRACKING`. Undefined while tracking is off. */
  tracked: Tracked | undefined;
  /** The number of upcoming replies to suppress (`CLIENT REPLY`). */
  muted = 0;
  /** The index of the selected database. */
  database = 0;
  /** The client sent `REPLCONF rdb-only 1`: it wants an export and is not a replica. */
  wantsRdbOnly = false;

  constructor(options: {
    readonly id: number;
    readonly address: string;
    readonly localAddress: string;
    readonly gid?: GroupId | undefined;
    readonly isAuthenticated: boolean;
    /** Unix time in milliseconds. Defaults to now. */
    readonly connectedMs?: number;
  }) {
    this.connectedMs = options.connectedMs ?? THREAD_LOOP.unixMs();
    this.lastUsedMs = this.connectedMs;
    this.id = options.id;
    this.address = options.address;
    this.localAddress = options.localAddress;
    this.gid = options.gid;
    this.isAuthenticated = options.isAuthenticated;
  }

  /** The server address that the client connected to, without the port. */
  get localHost(): string {
    return hostIn(this.localAddress);
  }

  /** The size of the client's names and tracking prefixes. */
  get textBytes(): number {
    const { name, libraryName, libraryVersion, tracked } = this;
    let sizeBytes = name.length + libraryName.length + libraryVersion.length;
    for (const prefix of tracked?.options.prefixes ?? []) sizeBytes += prefix.length;
    return sizeBytes;
  }

  get isSubscribed(): boolean {
    return this.subscribed?.isEmpty === false;
  }

  /** Implements `RESET`. The caller must end subscriptions, tracking and monitoring itself. */
  reset(isAuthenticated: boolean): void {
    this.version = 2;
    this.name = '';
    this.isAuthenticated = isAuthenticated;
    this.collected = undefined;
    this.watched = [];
    this.muted = 0;
    this.database = 0;
  }
}

/** A connection, as seen by commands and by other connections. */
export interface ConnectedClient {
  readonly state: ClientState;
  /** The size of the input that has not been parsed into a complete command. */
  readonly inputBytes: number;
  /** The size of the output that the client has not read. */
  readonly outputBytes: number;
  /** True while a command of this client awaits its reply. */
  readonly isWaiting: boolean;
  /** Closes the connection without waiting for pending replies. */
  cut(): void;
  /** Sends an encoded push message, after all output that was written earlier. */
  push(bytes: Uint8Array): void;
}

/** The kind of subscription. Shard channels are a separate namespace. */
export type Topic = 'channel' | 'pattern' | 'shard';

/** The subscriptions of one client. Names have one character per byte. */
export class Subscribed {
  readonly names: Readonly<Record<Topic, Set<string>>> = {
    channel: new Set(),
    pattern: new Set(),
    shard: new Set(),
  };
  sizeBytes = 0;

  /** The count reported in a confirmation. As in Redis, shard channels are counted separately. */
  countOf(topic: Topic): number {
    const { channel, pattern, shard } = this.names;
    return topic === 'shard' ? shard.size : channel.size + pattern.size;
  }

  get isEmpty(): boolean {
    return this.countOf('shard') + this.countOf('channel') === 0;
  }
}

export interface TrackingOptions {
  /** The ID of the client that receives the invalidations instead, or 0 for no redirect. */
  readonly redirect: number;
  /** `BCAST`: invalidate every key that matches `prefixes`, whether or not the client read it. */
  readonly isBroadcast: boolean;
  readonly prefixes: readonly string[];
  /**
   * Which reads are tracked. `optin` tracks only reads that follow `CLIENT CACHING yes`. `optout`
   * tracks all reads except those that follow `CLIENT CACHING no`.
   */
  readonly mode: 'all' | 'optin' | 'optout';
  readonly isNoLoop: boolean;
}

/** The tracking state of one client. */
export class Tracked {
  options: TrackingOptions;
  /** The `CLIENT CACHING` setting for the next command. */
  caching: boolean | undefined;
  readonly keys = new Set<string>();
  /** Keys to invalidate after the pending replies, which may still hold their old values. */
  readonly late = new Set<string>();

  constructor(options: TrackingOptions) {
    this.options = options;
  }

  /** True if the keys of the current command should be tracked. */
  get isKeeping(): boolean {
    const { isBroadcast, mode } = this.options;
    if (isBroadcast) return false;
    return mode === 'all' || (mode === 'optin' ? this.caching === true : this.caching !== false);
  }
}
