/**
 * The real state machines of the shards, without Raft. Like the replicated store, this store
 * executes each command exactly once. The other scenarios check that the replicated store does.
 */

import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { ByteReader, concatenate } from '../../../actors/codec/bytes.js';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import {
  COMMIT,
  DELIVER,
  decodeReply,
  encodeRequest,
  FLUSH,
  isStaleRevision,
  type Operation,
  QUEUED_COMMIT,
  READ,
  type RequestOf,
  shardOf,
  TRACKED_COMMIT,
  TRACKED_SYNC,
  type View,
} from '../../../actors/durable/protocol.js';
import { MessageDelays } from './message-delays.js';
import { RetentionChecker, type RetentionReports } from './retention-checker.js';

export interface SimStoreOptions {
  readonly shards: number;
  /** The cluster version until `upgrade` is called; default: the newest. */
  readonly clusterVersion?: number | undefined;
  /** Receives the findings of a `RetentionChecker`; default: that checker does not run. */
  readonly reports?: RetentionReports;
  nowMicros(): number;
  notify(host: string, shard: number): void;
  committed(commit: RequestOf<typeof COMMIT>): void;
}

export class SimStore {
  readonly messages = new MessageDelays((key) => this.#read(key));
  readonly #retention: RetentionChecker | undefined;
  readonly #options: SimStoreOptions;
  readonly #shards: DurableMachine[];

  constructor(options: SimStoreOptions) {
    this.#options = options;
    this.#shards = Array.from({ length: options.shards }, (_, shard) => this.#emptyShard(shard));
    const { reports } = options;
    this.#retention = reports && new RetentionChecker((key) => this.#read(key), reports);
    this.upgrade(options.clusterVersion);
  }

  /** Applies the commands that the leaders propose at this cluster version. */
  upgrade(clusterVersion = CLUSTER_VERSION): void {
    for (const [shard, machine] of this.#shards.entries()) {
      for (const it of machine.upgradeCommands(clusterVersion)) this.execute(shard, 'once', it);
    }
  }

  get shards(): number {
    return this.#shards.length;
  }

  execute(shard: number, kind: 'once' | 'read', bytes: Uint8Array): Uint8Array {
    const machine = this.#shards[shard] as DurableMachine;
    const timeMicros = this.#options.nowMicros();
    const context = { index: 0, timeMicros, nowMicros: timeMicros };
    // A real leader appends a time entry when an instance expires.
    machine.advance(context);
    if (kind === 'read') return machine.read(bytes, context);
    const result = machine.apply(bytes, context);
    if (isStaleRevision(result)) return result;
    const isCommit = [COMMIT, TRACKED_COMMIT, QUEUED_COMMIT].some(({ code }) => code === bytes[0]);
    if (isCommit && decodeReply(COMMIT, result).status === 'done') {
      const commit = COMMIT.request.read(new ByteReader(bytes.subarray(1)));
      this.messages.committed(shard, commit, timeMicros);
      this.#retention?.committed(commit, timeMicros);
      this.#options.committed(commit);
    } else if (bytes[0] === DELIVER.code || bytes[0] === FLUSH.code) {
      const transfer = DELIVER.request.read(new ByteReader(bytes.subarray(1)));
      const { next } = decodeReply(DELIVER, result);
      this.messages.delivered(transfer, next, timeMicros);
      this.#retention?.delivered(transfer, next);
    } else if (bytes[0] === TRACKED_SYNC.code && this.#retention !== undefined) {
      for (const view of decodeReply(TRACKED_SYNC, result).claims) this.#retention.claimed(view);
    }
    return result;
  }

  /** Executes a request at once, for the simulator's own use. */
  ask<Request, Reply>(
    shard: number,
    operation: Operation<Request, Reply>,
    request: Request,
  ): Reply {
    const kind = operation.isQuery ? 'read' : 'once';
    return decodeReply(operation, this.execute(shard, kind, encodeRequest(operation, request)));
  }

  /** Replaces a shard with a copy that is restored from its snapshot, as a shard move does. */
  move(shard: number): void {
    const copy = this.#emptyShard(shard);
    copy.restore(this.snapshotOf(shard));
    this.#shards[shard] = copy;
  }

  snapshotOf(shard: number): Uint8Array {
    return concatenate([...(this.#shards[shard] as DurableMachine).snapshot()]);
  }

  #read(key: string): View {
    return this.ask(shardOf(key, this.shards), READ, { host: '', key });
  }

  #emptyShard(shard: number): DurableMachine {
    return new DurableMachine(shard, (host) => this.#options.notify(host, shard));
  }
}
