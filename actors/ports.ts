/**
 * The interfaces through which an actor reaches the outside world. `src/` implements them once for
 * worker threads and once for the simulator. A port never returns a promise. An operation that
 * completes later is reported to the actor as an `Input`.
 */
import type { MessageKind } from './message-kinds.js';

/**
 * The name of an actor or endpoint. It is unique in its system and survives restarts.
 *
 * @example
 * const local: Address = 'counter';
 * const remote: Address = 'counter@b'; // The actor `counter` on server `b`.
 */
export type Address = string;

/**
 * A duration, or a monotonic time since the system started, in whole microseconds.
 *
 * @example
 * const heartbeat: Micros = 50_000; // 50 ms
 */
export type Micros = number;

/**
 * When a message is sent. `now` means at the end of this turn. `durable` means once every write of
 * this and earlier turns is on disk.
 *
 * @example
 * storage.write(record, token);
 * router.send({ to: 'leader', kind: 'custom', payload, after: 'durable' });
 */
export type SendTiming = 'now' | 'durable';

/**
 * Whether a message is one-way, a request that expects a reply, or that reply.
 *
 * @example
 * if (envelope.rpc === 'request') {
 *   const { from: to, correlation } = envelope;
 *   router.send({ to, kind: 'custom', rpc: 'reply', correlation, payload });
 * }
 */
export type Rpc = 'none' | 'request' | 'reply';

/**
 * A received message. The router treats the payload as opaque bytes and never re-encodes it.
 *
 * @example
 * const describe = ({ from, payload }: Envelope) => `${payload.length} bytes from ${from}`;
 */
export interface Envelope {
  readonly from: Address;
  readonly to: Address;
  readonly kind: MessageKind;
  readonly rpc: Rpc;
  /**
   * Pairs a reply with its request; 0 if `rpc` is `none`. The requester gets its own number back.
   * The receiver may see another one, which is unique across the requester's restarts.
   */
  readonly correlation: number;
  /** The sender's incarnation: 1 at first, and one more after each restart. */
  readonly incarnation: number;
  /** May be a view of a larger buffer. Copy it to keep it beyond the turn, or to transfer it. */
  readonly payload: Uint8Array;
}

/**
 * A message to send.
 *
 * @example
 * const request: Outgoing = {
 *   to: 'counter',
 *   kind: 'custom',
 *   payload: Uint8Array.of(1),
 *   rpc: 'request',
 *   correlation: 1,
 *   timeoutMicros: 500_000,
 * };
 */
export interface Outgoing {
  readonly to: Address;
  readonly kind: MessageKind;
  /**
   * The router concatenates a list of parts, so the sender does not have to join a header and a
   * body first.
   */
  readonly payload: Uint8Array | readonly Uint8Array[];
  /** Default `none`. */
  readonly rpc?: Rpc;
  /** Required unless `rpc` is `none`. */
  readonly correlation?: number;
  /** For a request: if no reply arrives within this time, the sender gets a `noReply` input. */
  readonly timeoutMicros?: Micros;
  /** Default `now`. */
  readonly after?: SendTiming;
}

/**
 * Sends messages to other actors and endpoints.
 *
 * @example
 * ports.router.send({ to: 'echo', kind: 'custom', payload: Uint8Array.of(1) });
 */
export interface RouterPort {
  /**
   * Passes a message to the network, which may lose it. Never blocks or throws on a network fault.
   * The message is copied, so the caller may reuse it and its buffers.
   */
  send(message: Outgoing): void;
}

/**
 * An actor's named timers.
 *
 * @example
 * ports.timers.set('retry', 250_000);
 * ports.timers.cancel('retry');
 */
export interface TimersPort {
  /**
   * Sets the named timer, replacing any earlier one with that name. When it fires, the actor
   * receives `{ type: 'timer', timer }`.
   */
  set(timer: string, delayMicros: Micros): void;
  /** Cancels the timer. It will not fire, even if it is already due. */
  cancel(timer: string): void;
}

/**
 * An actor's write-ahead log. The next incarnation receives the records in `boot`.
 *
 * @example
 * ports.storage.write(new TextEncoder().encode('42'), context.token + 1);
 */
export interface StoragePort {
  /**
   * Adds a record to this turn's write. Once the record and all earlier ones are on disk, the actor
   * receives `{ type: 'persisted', upTo }` with the highest durable `token`. Tokens must be
   * positive and increase with every write of an incarnation. Parts are concatenated, so the caller
   * need not copy a header and a body together. A failed write or sync crashes the actor and is
   * never retried.
   */
  write(record: Uint8Array | readonly Uint8Array[], token: number): void;
  /**
   * Allows the log to delete the records before the token `before`, including all records of
   * earlier incarnations. `before` is a token of this incarnation, and must already be durable.
   * Deletion is lazy, so the next incarnation may still receive some of those records.
   */
  forget(before: number): void;
}

/**
 * Reads an actor's durable records back from disk, so that it need not keep them in memory. Records
 * are numbered from 1, across all incarnations.
 *
 * @example
 * const position = archive.position;
 * storage.write(record, token);
 * // In a later turn:
 * if (archive.has(position)) console.log([...archive.read(position, position)]);
 */
export interface RecordArchive {
  /** The number of the next record to be written or, during boot, of the last record read. */
  readonly position: number;
  /** Whether this record, and every earlier one that was not forgotten, is on disk. */
  has(position: number): boolean;
  /** Yields the records `from … to` that still exist. Throws if the disk's data is invalid. */
  read(from: number, to: number): Iterable<Uint8Array>;
}

/**
 * The clock that a host gives to an actor.
 *
 * @example
 * const clock: ClockPort = { now: () => virtualMicros };
 */
export interface ClockPort {
  /** The actor's monotonic time. It does not change within a turn. */
  now(): Micros;
}

/**
 * The seeded random numbers that a host gives to an actor.
 *
 * @example
 * const timeoutMicros = 300_000 + (random.uint32() % 300_000);
 */
export interface RandomPort {
  /** Returns an unsigned 32-bit integer from the actor's own seeded stream. */
  uint32(): number;
}

/**
 * The severity of a log line.
 *
 * @example
 * const level: LogLevel = attempts > 3 ? 'warn' : 'debug';
 */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/**
 * An actor's diagnostic log. An `ActorSystem` passes the lines to its `onEvent` option.
 *
 * @example
 * ports.logger.log('warn', 'dropped a malformed message', { from: envelope.from });
 */
export interface LoggerPort {
  /** Logs one line for the operator. `fields` must be plain data. Never blocks. */
  log(level: LogLevel, message: string, fields?: Readonly<Record<string, unknown>>): void;
}

/**
 * The ports that every actor has. An actor that needs more extends this interface.
 *
 * @example
 * interface MailerPorts extends ActorPorts {
 *   readonly mail: { send(text: string): void };
 * }
 */
export interface ActorPorts {
  readonly router: RouterPort;
  readonly timers: TimersPort;
  readonly storage: StoragePort;
  readonly logger: LoggerPort;
}

/**
 * Everything that an actor can receive. A recording is the ordered list of an actor's inputs.
 *
 * @example
 * const envelopesIn = (inputs: readonly Input[]) =>
 *   inputs.flatMap((input) => (input.type === 'message' ? [input.envelope] : []));
 */
export type Input =
  | { readonly type: 'message'; readonly envelope: Envelope }
  | { readonly type: 'timer'; readonly timer: string }
  /**
   * All of the actor's writes with a token up to `upTo` are on disk. `syncMicros` is the recent
   * duration of a sync.
   */
  | { readonly type: 'persisted'; readonly upTo: number; readonly syncMicros?: Micros }
  /** A request timed out, or the network reported that the request or its reply was lost. */
  | {
      readonly type: 'noReply';
      readonly to: Address;
      readonly kind: MessageKind;
      readonly correlation: number;
    }
  /** An operation on one of the actor's own ports has completed, or the host has a request. */
  | { readonly type: 'completed'; readonly port: string; readonly event: unknown };

/**
 * The time and randomness available to one turn.
 *
 * @example
 * const tick = ({ now, draw }: Turn) => ({ type: 'tick', now, jitter: draw() % 1000 });
 */
export interface Turn {
  /** The time at which the turn started. */
  readonly now: Micros;
  /** Returns a random unsigned 32-bit integer. Pass it to the machine as a field of an event. */
  draw(): number;
}

/**
 * The argument of an actor's `boot` function, which runs at the start of each incarnation.
 *
 * @example
 * const boot = ({ input, records }: Boot<{ limit: number }>) => ({
 *   limit: input.limit,
 *   count: [...records].length,
 * });
 */
export interface Boot<In> extends Turn {
  readonly name: Address;
  /** 1 at first, and one more after each restart. */
  readonly incarnation: number;
  /** The plain data passed to `spawn`. It is the same after every restart. */
  readonly input: In;
  /** The records that earlier incarnations wrote, oldest first. Readable once, during `boot`. */
  readonly records: Iterable<Uint8Array>;
}

/** The reason why a message did not reach its mailbox. */
export type DropReason =
  /** Random packet loss. */
  | 'loss'
  /** The link was down when the message was sent or was due to be delivered. */
  | 'cut'
  /** No running actor has the receiver's name. */
  | 'gone'
  /** The mailbox was full. */
  | 'overflow'
  /** The message was a reply, and no caller was waiting for it. */
  | 'stray';
