/**
 * Backpressure handling for Raft on links that are slower than the disks. A leader cannot see how
 * much is queued between two servers, especially by other groups, but the gateway can.
 *
 * - A heartbeat is an append, so it waits behind earlier entries. While the queue is long, the
 *   gateway also sends a keepalive on the `control` lane, so that the follower does not campaign.
 * - Each heartbeat resends the unacknowledged snapshot chunk. While that chunk is still in flight
 *   the gateway drops the duplicates, which would otherwise saturate the link.
 * - Snapshots have a rate limit. A chunk beyond the limit waits here and not in the `bulk` lane,
 *   where it would block the large replies that share the lane.
 */
import { MalformedMessage } from '../../../actors/codec/fields.js';
import type { Address, Envelope, Micros } from '../../../actors/ports.js';
import { emptyHeartbeat, pieceOf } from '../../../actors/raft/wire.js';
import { type Lane, laneOf } from '../router/lanes.js';
import type { OutgoingLane } from './outgoing-lane.js';
import { TICK_MS } from './watch.js';

/** The backlog above which keepalives are sent: 50 ms on a 10 Mbit/s link. */
const AHEAD_BYTES_MAX = 64 * 1024;
/** Each follower gets at most one keepalive per interval of this length. */
const KEEPALIVE_MICROS: Micros = 50_000;
/** The rate limit of snapshots: two thirds of 100 Mbit/s, leaving the rest for other messages. */
const SNAPSHOT_BYTES_PER_TICK = Math.floor((8 * 1024 * 1024 * TICK_MS) / 1000);

type Lanes = Readonly<Record<Lane, Pick<OutgoingLane, 'send' | 'takenBytes' | 'settledBytes'>>>;

export class RaftBackpressure {
  readonly #lanes: Lanes;
  readonly #now: () => Micros;
  /** The followers that have been sent a keepalive in the current interval. */
  readonly #keptAlive = new Set<Address>();
  #intervalStart: Micros = 0;
  /** The last snapshot chunk sent to each follower, and its end position in the lane's stream. */
  readonly #pieces = new Map<Address, { readonly piece: string; readonly end: number }>();
  /** The snapshot bytes that may still be sent in this tick. The last chunk can overdraw it. */
  #allowanceBytes = SNAPSHOT_BYTES_PER_TICK;
  /** The chunk that waits for the next tick, by follower. A later chunk replaces an earlier one. */
  readonly #waiting = new Map<Address, { readonly message: Envelope; readonly from: Address }>();

  constructor(lanes: Lanes, now: () => Micros) {
    this.#lanes = lanes;
    this.#now = now;
  }

  /** Sends a message of any kind on its lane; see `OutgoingLane.send`. */
  send(message: Envelope, from: Address, to: Address): void {
    try {
      if (message.kind === 'raftAppend') this.#sendKeepalive(message, from, to);
      else if (message.kind === 'raftSnapshot' && !this.#admit(message, from, to)) return;
    } catch (error) {
      // Forward a malformed message unchanged. Its receiver drops and reports it.
      if (!(error instanceof MalformedMessage)) throw error;
    }
    this.#lanes[laneOf(message.kind, message.payload.byteLength)].send(message, from, to);
  }

  /** Renews the allowance for snapshots, and sends the waiting chunks that it covers. */
  tick(): void {
    this.#allowanceBytes = Math.min(0, this.#allowanceBytes) + SNAPSHOT_BYTES_PER_TICK;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const [to, { message, from }] of waiting) this.send(message, from, to);
  }

  #sendKeepalive(message: Envelope, from: Address, to: Address): void {
    const { log, control } = this.#lanes;
    if (log.takenBytes - log.settledBytes <= AHEAD_BYTES_MAX) return;
    const now = this.#now();
    if (now >= this.#intervalStart + KEEPALIVE_MICROS) {
      this.#intervalStart = now;
      this.#keptAlive.clear();
    }
    if (this.#keptAlive.has(to)) return;
    this.#keptAlive.add(to);
    control.send({ ...message, payload: emptyHeartbeat(message.payload) }, from, to);
  }

  /** Returns false if the same snapshot chunk is already in flight, or if the chunk must wait. */
  #admit(message: Envelope, from: Address, to: Address): boolean {
    const { payload } = message;
    const { takenBytes, settledBytes } = this.#lanes.bulk;
    for (const [name, { end }] of this.#pieces) {
      // An end beyond `takenBytes` means that the lane was full and dropped the chunk.
      if (end <= settledBytes || end > takenBytes) this.#pieces.delete(name);
    }
    const piece = pieceOf(payload);
    if (this.#pieces.get(to)?.piece === piece) return false;
    if (this.#allowanceBytes <= 0) {
      // The payload is a view that is valid for this turn only.
      this.#waiting.set(to, { message: { ...message, payload: new Uint8Array(payload) }, from });
      return false;
    }
    this.#allowanceBytes -= payload.byteLength;
    this.#pieces.set(to, { piece, end: takenBytes + payload.byteLength });
    return true;
  }
}
