/**
 * What Raft needs of a link that is slower than its disks. A leader does not know what waits
 * between two servers, least of all what other groups have sent; the gateway does.
 *
 * - A heartbeat is an append, and stays behind the entries before it. While many bytes are ahead
 *   of one, a sign of life overtakes them in the lane `control`, or the follower would campaign.
 * - Each heartbeat repeats the piece of a snapshot that is not answered. While that piece is still
 *   on its way the copy is left out, or copies would fill the link.
 */
import { MalformedMessage } from '../../actors/codec/fields.js';
import type { Address, Envelope, Micros } from '../../actors/ports.js';
import { pieceOf, signOfLife } from '../../actors/raft/wire.js';
import { type Lane, laneOf } from '../router/lanes.js';
import type { OutgoingLane } from './outgoing-lane.js';

/** 50 ms of a link of 10 Mbit/s. */
const AHEAD_BYTES_MAX = 64 * 1024;
/** A follower is given at most one sign of life in this time. */
const SIGN_MICROS: Micros = 50_000;

type Lanes = Readonly<Record<Lane, Pick<OutgoingLane, 'send' | 'takenBytes' | 'settledBytes'>>>;

export class RaftRelief {
  readonly #lanes: Lanes;
  readonly #now: () => Micros;
  /** Who has had a sign of life since `#signedAt`. */
  readonly #signed = new Set<Address>();
  #signedAt: Micros = 0;
  /** The last piece for each follower, and where in the lane it ends. */
  readonly #pieces = new Map<Address, { readonly piece: string; readonly end: number }>();

  constructor(lanes: Lanes, now: () => Micros) {
    this.#lanes = lanes;
    this.#now = now;
  }

  /** Puts any message into its lane; see `OutgoingLane.send`. */
  send(message: Envelope, from: Address, to: Address): void {
    try {
      if (message.kind === 'raftAppend') this.#sign(message, from, to);
      else if (message.kind === 'raftSnapshot' && !this.#admit(message, to)) return;
    } catch (error) {
      // That is for its receiver to count.
      if (!(error instanceof MalformedMessage)) throw error;
    }
    this.#lanes[laneOf(message.kind)].send(message, from, to);
  }

  #sign(message: Envelope, from: Address, to: Address): void {
    const { log, control } = this.#lanes;
    if (log.takenBytes - log.settledBytes <= AHEAD_BYTES_MAX) return;
    const now = this.#now();
    if (now >= this.#signedAt + SIGN_MICROS) {
      this.#signedAt = now;
      this.#signed.clear();
    }
    if (this.#signed.has(to)) return;
    this.#signed.add(to);
    control.send({ ...message, payload: signOfLife(message.payload) }, from, to);
  }

  /** False: the same piece is on its way. */
  #admit({ payload }: Envelope, to: Address): boolean {
    const { takenBytes, settledBytes } = this.#lanes.bulk;
    for (const [name, { end }] of this.#pieces) {
      // Beyond all that the lane has taken: it was full.
      if (end <= settledBytes || end > takenBytes) this.#pieces.delete(name);
    }
    const piece = pieceOf(payload);
    if (this.#pieces.get(to)?.piece === piece) return false;
    this.#pieces.set(to, { piece, end: takenBytes + payload.byteLength });
    return true;
  }
}
