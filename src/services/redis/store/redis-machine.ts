/**
 * The state machine of one shard. Each command or query is a pipeline of Redis requests (see
 * `pipeline.ts`). Writes are applied from the log, and reads run as queries.
 * `request.ts` defines the encoding of requests, and `reply.ts` that of replies.
 */

import { ByteReader } from '../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import type { RestoreSink } from '../../../../actors/raft/backlog.js';
import type {
  ApplyContext,
  MemoryUse,
  ReadContext,
  StateMachine,
  Whole,
} from '../../../../actors/rsm/state-machine.js';
import { limit } from '../../../../machines/limits.js';
import type { CallTimes } from './call.js';
import { type Databases, ShardDatabases } from './databases.js';
import {
  LIMITS,
  NOT_A_REQUEST,
  PARTS_GONE,
  type SizeLimits,
  WIDE_LIMITS,
  WRITES,
} from './errors.js';
import { RequestExecution } from './execute.js';
import { refusalUnder } from './growth.js';
import type { KeyEvents } from './key-events.js';
import type { Keyspace, KeyspaceOptions } from './keyspace/keyspace.js';
import { forgetParts, pieceOf, takePart, takeWhole, withoutLong, wordsWith } from './parts.js';
import {
  type Answered,
  answeredBy,
  encodeAnswered,
  encodePipeline,
  isOnAllShards,
  LENGTH_BYTES,
  REPLY_BYTES_MAX,
} from './pipeline.js';
import { encodeReply, heldReply, isLongValue, type Reply } from './reply.js';
import {
  type Argv,
  DATABASES,
  decodeRequest,
  encodeStoreDigests,
  type Parted,
  type Request,
} from './request.js';
import type { Scripts } from './scripts/evaluate.js';
import { WholeStore } from './whole-store.js';

const MILLI = 1000;
/** The cluster version from which sessions store the digests of their commands. */
const DIGESTS_FROM = 8;
const NOTHING = new Uint8Array(0);
/** The maximum number of expired keys deleted per request, and per time-only log entry. */
const SWEEP_KEYS = limit('redis.sweepKeys', 100, [1, 2]);
const SWEEP_KEYS_IDLE = limit('redis.idleSweepKeys', 10_000, [1, 4]);

export interface RedisMachineOptions extends KeyspaceOptions {
  /** Enables scripts. It must be the same on all replicas. */
  readonly scripts?: Scripts;
  /** Default: `REPLY_BYTES_MAX`. It must be the same on all replicas. */
  readonly replyBytesMax?: number;
  /** Called during a long command, with the steps since the last call (infinite if unknown). */
  readonly progress?: (steps: number) => void;
}

export class RedisMachine implements StateMachine {
  readonly databases: ShardDatabases;
  readonly #scripts: Scripts | undefined;
  readonly #events: KeyEvents | undefined;
  readonly #replyBytesMax: number;
  readonly #progress: CallTimes['progress'];
  /** The shard machines from which `#store` was built, used as a cache key. */
  #whole: Whole | undefined;
  #store: WholeStore | undefined;

  constructor(options: RedisMachineOptions = {}) {
    this.databases = new ShardDatabases(options);
    this.#scripts = options.scripts;
    this.#events = options.events;
    this.#progress = options.progress;
    this.#replyBytesMax = options.replyBytesMax ?? REPLY_BYTES_MAX();
  }

  /** The keyspace of database 0. */
  get keyspace(): Keyspace {
    return this.databases.at(0);
  }

  /** Executes a pipeline from the log. */
  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    const reader = new ByteReader(command);
    const replies: Uint8Array[] = [];
    let leftBytes = Number.POSITIVE_INFINITY;
    let within: Databases | undefined;
    while (!reader.isAtEnd && leftBytes >= 0) {
      const request = reader.bytes();
      if (request.length === 0 && replies.length === 0) leftBytes = this.#replyBytesMax;
      else if (isOnAllShards(request)) {
        within = this.#storeOf(context.whole);
        if (within === undefined) return NOTHING;
      } else {
        const reply = this.applyRequest(request, context, within);
        replies.push(reply);
        leftBytes -= LENGTH_BYTES + reply.length;
      }
    }
    return encodePipeline(replies);
  }

  /** Executes a pipeline that only reads. */
  read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    const reader = new ByteReader(query);
    // Collect the replies first, so that each value is copied only once, into the result.
    const replies: Answered[] = [];
    let sizeBytes = 0;
    let within: Databases | undefined;
    while (!reader.isAtEnd && sizeBytes <= this.#replyBytesMax) {
      const request = reader.bytes();
      if (isOnAllShards(request)) {
        within = this.#storeOf(context.whole);
        if (within === undefined) return NOTHING;
        continue;
      }
      const reply = this.readRequest(request, context, within);
      if (reply === undefined) return undefined;
      const answered = answeredBy(reply);
      replies.push(answered);
      sizeBytes += LENGTH_BYTES + answered.sizeBytes;
      // Stop at a large value. The server may have to read the value again, and the replies that
      // follow it must not reflect an older state.
      if (!answered.isValue && isLongValue(answered.bytes)) break;
    }
    return encodeAnswered(replies, sizeBytes);
  }

  #storeOf(whole: Whole | undefined): Databases | undefined {
    if (whole === undefined || whole === this.#whole) return whole && this.#store;
    this.#whole = whole;
    const ownMicros = whole.find(({ machine }) => machine === this)?.offsetMicros ?? 0;
    const shards = whole.map(({ machine, offsetMicros }) => {
      const { databases } = machine as RedisMachine;
      return { databases, aheadMs: milliseconds(ownMicros - offsetMicros) };
    });
    this.#store = new WholeStore(shards);
    return this.#store;
  }

  /** Applies a request. `within` is the data that it can access, by default this shard's. */
  applyRequest(
    command: Uint8Array,
    { timeMicros, offsetMicros = 0, shortage }: ApplyContext,
    within: Databases = this.databases,
  ): Uint8Array {
    const nowMs = milliseconds(timeMicros);
    this.databases.sweep(nowMs, SWEEP_KEYS());
    let request = requestOf(command);
    if (request !== undefined && 'uploaded' in request) {
      const whole = takeWhole(this.databases, request.uploaded);
      if (whole === undefined) return encodeReply(PARTS_GONE);
      request = requestOf(whole);
    }
    if (request !== undefined && 'storeDigests' in request) {
      this.databases.sessions.storesDigests = true;
      return encodeReply('OK');
    }
    if (request !== undefined && 'part' in request) {
      return encodeReply(takePart(this.databases, request.part, nowMs));
    }
    if (request !== undefined && shortage !== undefined) {
      const refusal = refusalUnder(shortage, request);
      if (refusal !== undefined) {
        if ('parted' in request && request.parted?.length)
          forgetParts(this.databases, request.parted);
        return encodeReply(refusal);
      }
      request = { ...request, shortage: shortage.resource };
    }
    const unixMicros = timeMicros + offsetMicros;
    const offsetMs = milliseconds(offsetMicros);
    const times = {
      logMs: nowMs,
      nowMs,
      offsetMs,
      unixMicros,
      isLogged: true,
      events: this.#events,
      progress: this.#progress,
      limits: limitsOf(request),
    };
    const execution = new RequestExecution(within, times, request, this.#scripts);
    return encodeReply(this.#answer(execution, request));
  }

  /** Answers a request that only reads. Bulk strings are views, valid until the keys change. */
  readRequest(
    query: Uint8Array,
    { timeMicros, nowMicros, offsetMicros = 0 }: ReadContext,
    within: Databases = this.databases,
  ): Reply | undefined {
    const request = requestOf(query);
    const times = {
      logMs: milliseconds(timeMicros),
      nowMs: milliseconds(nowMicros),
      offsetMs: milliseconds(offsetMicros),
      unixMicros: nowMicros + offsetMicros,
      isLogged: false,
      progress: this.#progress,
      limits: limitsOf(request),
    };
    const execution = new RequestExecution(within, times, request, this.#scripts);
    const isRange = request !== undefined && 'range' in request;
    if (isRange) return pieceOf(within, request.range);
    const reply = withoutLong(this.#answer(execution, request), request, within);
    return execution.isOverdue ? undefined : reply;
  }

  dueMicros(): number | undefined {
    const nextMs = this.databases.nextExpiryMs;
    // A key still exists during its expiry millisecond, so it is due one millisecond later.
    if (nextMs === undefined) return undefined;
    return Math.min((nextMs + 1) * MILLI, Number.MAX_SAFE_INTEGER);
  }

  advance({ timeMicros }: ApplyContext): void {
    this.databases.sweep(milliseconds(timeMicros), SWEEP_KEYS_IDLE());
  }

  upgradeCommands(clusterVersion: number): readonly Uint8Array[] {
    const isDue = clusterVersion >= DIGESTS_FROM && !this.databases.sessions.storesDigests;
    return isDue ? [encodePipeline([encodeStoreDigests()])] : [];
  }

  memoryUse(): MemoryUse {
    return this.databases.memoryUse;
  }

  snapshot(): Iterable<Uint8Array> {
    return this.databases.snapshot();
  }

  restore(bytes: Uint8Array): void {
    this.databases.restore(bytes);
  }

  beginRestore(): RestoreSink {
    return this.databases.beginRestore();
  }

  get versionFloor(): number {
    return this.databases.versionFloor;
  }

  raiseVersions(floor: number): void {
    this.databases.raiseVersions(floor);
  }

  #answer(execution: RequestExecution, request: Request | undefined): Reply {
    if (request === undefined) return NOT_A_REQUEST;
    if ('argv' in request) {
      const { argv, parted = [] } = request;
      if (parted.length > 0) return this.#runParted(execution, argv, parted);
      return execution.withPublished(execution.run(argv));
    }
    // These request kinds are handled earlier. They reach this point only in an invalid request,
    // such as an upload that was sent as a query.
    if ('part' in request || 'range' in request || 'uploaded' in request) return WRITES;
    if ('storeDigests' in request) return WRITES;
    if ('trial' in request) return execution.trial(request.trial, request.steps);
    if ('multi' in request) return execution.withPublished(execution.transact(request));
    return 'versions' in request ? execution.versions(request.versions) : this.#statistics();
  }

  /** Runs a command with uploaded arguments, then deletes the uploads whatever the outcome. */
  #runParted(execution: RequestExecution, argv: Argv, parted: readonly Parted[]): Reply {
    const whole = wordsWith(this.databases, argv, parted);
    if (whole === undefined) return PARTS_GONE;
    const reply = heldReply(execution.run(whole));
    forgetParts(this.databases, parted);
    return execution.withPublished(reply);
  }

  #statistics(): Reply {
    const rows: Reply[] = [];
    for (const [index, { size, expiringCount }] of this.databases.entries()) {
      if (size > 0 && index < DATABASES) rows.push([index, size, expiringCount]);
    }
    return rows;
  }
}

function limitsOf(request: Request | undefined): SizeLimits {
  return request?.isWide === true ? WIDE_LIMITS : LIMITS;
}

function milliseconds(micros: number): number {
  return Math.floor(micros / MILLI);
}

/** Returns undefined for a request that cannot be decoded, so that all replicas reject it. */
function requestOf(bytes: Uint8Array): Request | undefined {
  try {
    return decodeRequest(bytes);
  } catch (error) {
    if (error instanceof MalformedMessage) return undefined;
    throw error;
  }
}
