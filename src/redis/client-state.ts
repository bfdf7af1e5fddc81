/** What the server keeps of a client between its commands. */
import type { Argv, Watched } from '../../actors/redis/request.js';
import type { GroupId } from '../../machines/shards/configuration.js';
import { THREAD_LOOP } from '../event-loop.js';
import { hostIn } from './addresses.js';
import type { ProtocolVersion } from './reply-writer.js';
import type { Subscribed } from './subscriptions.js';
import type { Tracked } from './tracking.js';

/** The commands since `MULTI`. */
export interface Collected {
  readonly commands: Argv[];
  sizeBytes: number;
  /** One of them was refused: `EXEC` will be, too. */
  isAborted: boolean;
  /** One of them is not a key command, so it may read or change the connection's state. */
  usesConnection: boolean;
  /** One of them subscribes or publishes. */
  isHeard: boolean;
}

export class ClientState {
  readonly id: number;
  readonly address: string;
  readonly localAddress: string;
  /** The group whose port of a cluster it has come to. */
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
  /** Undefined: to nothing, not now and perhaps never. */
  subscribed: Subscribed | undefined;
  /** Long words of a command that are on their way to the store. */
  uploadBytes = 0;
  /** Undefined: it is not told what changes. */
  tracked: Tracked | undefined;
  /** So many replies are not given (`CLIENT REPLY`). */
  muted = 0;
  /** The number of the one that it has selected. */
  database = 0;
  /** It has sent `REPLCONF rdb-only 1`: it wants an export, and is not a replica. */
  wantsRdbOnly = false;

  constructor(options: {
    readonly id: number;
    readonly address: string;
    readonly localAddress: string;
    readonly gid?: GroupId | undefined;
    readonly isAuthenticated: boolean;
    /** Unix time. Default: now. */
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

  /** The host that it has reached us at. */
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

  /** As it was when it connected, but for its id and what others are to tell it. */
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
