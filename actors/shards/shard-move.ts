/**
 * The destination's side of one shard move, run by the destination's leader. The leader first pulls
 * a snapshot while the source keeps serving the shard. Its requests run a few chunks ahead of the
 * chunks that its group has applied. It then pulls the entries that the source has applied since
 * the snapshot.
 *
 * When few entries remain, the leader asks the source to freeze the shard and pulls the rest. Once
 * the destination has committed everything, the leader asks the source to delete the shard. A
 * stalled step is retried from the group's committed state.
 */
import type { Micros } from '../ports.js';
import type { RequestKind } from '../rsm/requests.js';
import {
  type Chunk,
  decodePulled,
  decodeStepResult,
  encodeChunk,
  encodeDelete,
  encodeFreeze,
  encodePull,
  encodeSourceDeleted,
  type ShardInConfiguration,
} from './group-commands.js';
import type { ShardSlot } from './shard-slot.js';

export interface MoveHost {
  now(): Micros;
  /** Sends a request to the source. `done` receives undefined if there was no reply. */
  ask(kind: RequestKind, bytes: Uint8Array, done: (result: Uint8Array | undefined) => void): void;
  /** Proposes one command, given as parts to concatenate. */
  propose(command: readonly Uint8Array[]): void;
  /** Counts received bytes against the rate limit that all moves share. */
  took(sizeBytes: number): void;
  /** How long the rate limit delays the next request for snapshot chunks. */
  waitMicros(): Micros;
}

export interface MoveLimits {
  readonly retryMicros: Micros;
  readonly windowChunks: number;
}

/** A source that is not ready is asked again after `retryMicros` divided by this. */
const NOT_YET_SHARE = 20;
/**
 * A catch-up round of at most this many bytes counts as short. It takes a few milliseconds, so the
 * shard can be frozen after it.
 */
const REST_BYTES = 64 * 1024;
/** A shard that is written faster than it can be copied is frozen after this many rounds. */
const ROUNDS_MAX = 256;
/**
 * The shard is frozen after a fast round, once `SHORT_ROUNDS_MIN` short rounds have been measured.
 * After `SHORT_ROUNDS_MAX` short rounds, it is frozen even if the last round was slow.
 */
const SHORT_ROUNDS_MIN = 3;
const SHORT_ROUNDS_MAX = 16;
/** A round counts as fast if it takes at most this multiple of the fastest round. */
const CALM_RATIO = 1.5;

export class ShardMove {
  readonly slot: ShardSlot;
  protected readonly of: ShardInConfiguration;
  readonly #limits: MoveLimits;
  protected readonly host: MoveHost;
  /** Whether the move has started. Other moves from the same source wait for it. */
  hasBegun = false;
  #isAsking = false;
  #askAt: Micros = 0;
  /** The id of the copy being pulled; 0 before one has started. */
  #copy = 0;
  /** The number of chunk requests in flight. */
  #openCount = 0;
  /** The next chunk to request, and the next chunk to propose. */
  #nextAsked = 0;
  #nextProposed = 0;
  readonly #came = new Map<number, Chunk>();
  /** Whether all snapshot chunks have been proposed. */
  #isWhole = false;
  /** The number of catch-up rounds (chunks of entries), and the size of the latest. */
  #rounds = 0;
  #restBytes = 0;
  /** The start of the latest round, and the time that each short round took to commit. */
  #roundAt: Micros = 0;
  #roundsMicros: Micros[] = [];
  #isFrozen = false;
  /**
   * The number of applied chunks when the move last made progress, and the time of that progress.
   */
  #seen = -1;
  #seenAt: Micros = 0;

  constructor(of: ShardInConfiguration, slot: ShardSlot, limits: MoveLimits, host: MoveHost) {
    this.of = of;
    this.slot = slot;
    this.#limits = limits;
    this.host = host;
  }

  get number(): number {
    return this.of.number;
  }

  advance(now: Micros): void {
    this.hasBegun = true;
    if (this.slot.state.value === 'claiming') this.#claim(now);
    else if (this.#copy === 0) this.#begin(now);
    else this.#pull(now);
  }

  /** The content is committed here, so the source may delete its copy (J6). */
  #claim(now: Micros): void {
    this.#askStep(now, encodeDelete(this.of), () => {
      this.host.propose([encodeSourceDeleted(this.of)]);
      // Retry later in case the entry is rejected or lost in a leader change.
      this.#askAt = this.host.now() + this.#limits.retryMicros;
    });
  }

  #askStep(now: Micros, command: Uint8Array, done: (result: Uint8Array) => void): void {
    if (this.#isAsking || now < this.#askAt) return;
    this.#isAsking = true;
    this.host.ask('plain', command, (result) => {
      this.#isAsking = false;
      if (result !== undefined && decodeStepResult(result) === 'done') done(result);
      else this.#pause();
    });
  }

  #pause(): void {
    this.#askAt = this.host.now() + Math.ceil(this.#limits.retryMicros / NOT_YET_SHARE);
  }

  // ---- the copy

  #begin(now: Micros): void {
    if (this.#isAsking || now < this.#askAt) return;
    this.#isAsking = true;
    const first = { copy: 0, at: 0, isContent: true };
    this.host.ask('read', encodePull(this.of, first), (result) => {
      this.#isAsking = false;
      const chunk = result === undefined ? 'notYet' : decodePulled(result);
      if (typeof chunk === 'string') {
        this.#pause();
        return;
      }
      this.#copy = chunk.copy;
      this.#seenAt = this.host.now();
      this.#nextAsked = 1;
      this.#take(chunk);
      this.#pull(this.host.now());
    });
  }

  /** The number of chunks of this copy that the group has applied. */
  get #applied(): number {
    const { copy, chunks } = this.slot.state.context;
    return copy === this.#copy ? chunks : 0;
  }

  #pull(now: Micros): void {
    const applied = this.#applied;
    if (applied !== this.#seen || this.#openCount > 0) {
      this.#seen = applied;
      this.#seenAt = now;
    } else if (now >= this.#seenAt + this.#limits.retryMicros) this.#goBack(now);
    if (!this.#isWhole) {
      const { windowChunks } = this.#limits;
      if (this.host.waitMicros() > 0) return;
      while (this.#nextAsked < applied + windowChunks) this.#askFor(this.#nextAsked++, true);
      return;
    }
    if (this.#isAsking || applied < this.#nextProposed) return;
    if (this.#isFrozen || !this.#decideFreeze(now)) this.#askForRest();
    else {
      const next = { copy: this.#copy, at: this.#nextProposed };
      this.#askStep(now, encodeFreeze(this.of, next), (result) => {
        this.#isFrozen = true;
        const rest = decodePulled(result);
        if (typeof rest === 'string') this.#askForRest();
        else if (rest.copy === this.#copy) this.#take(rest);
      });
    }
  }

  /**
   * Whether to freeze now. Clients wait from the freeze until the last chunk commits, so prefer a
   * moment when few entries remain and the last round shows no disk or thread stall.
   */
  #decideFreeze(now: Micros): boolean {
    if (this.#rounds === 0 || this.#restBytes > REST_BYTES) return this.#rounds >= ROUNDS_MAX;
    if (this.#restBytes === 0) return true;
    const tookMicros = now - this.#roundAt;
    this.#roundsMicros.push(tookMicros);
    const { length } = this.#roundsMicros;
    const isCalm = tookMicros <= CALM_RATIO * Math.min(...this.#roundsMicros);
    return length >= (isCalm ? SHORT_ROUNDS_MIN : SHORT_ROUNDS_MAX);
  }

  /** Requests chunks again because they were proposed but never applied. */
  #goBack(now: Micros): void {
    this.#seenAt = now;
    this.#came.clear();
    this.#nextAsked = this.#applied;
    this.#nextProposed = this.#applied;
  }

  /** Restarts the move because the source dropped the copy, for example in a leader change. */
  #beginAnew(): void {
    this.#goBack(this.host.now());
    this.#copy = 0;
    this.#nextProposed = 0;
    this.#isWhole = false;
    this.#rounds = 0;
    this.#roundsMicros = [];
    this.#pause();
  }

  #askForRest(): void {
    this.#roundAt = this.host.now();
    this.#isAsking = true;
    this.#askFor(this.#nextProposed, false, () => {
      this.#isAsking = false;
    });
  }

  #askFor(at: number, isContent: boolean, answered: () => void = () => {}): void {
    const copy = this.#copy;
    this.#openCount++;
    this.host.ask('read', encodePull(this.of, { copy, at, isContent }), (result) => {
      answered();
      this.#openCount--;
      if (copy !== this.#copy || result === undefined) return;
      const chunk = decodePulled(result);
      if (chunk === 'over') this.#beginAnew();
      // Any other status means that the request was past the last snapshot chunk.
      else if (typeof chunk !== 'string') this.#take(chunk);
    });
  }

  /**
   * Proposes chunks in order. A chunk that arrives out of order is buffered. Its bytes are a view,
   * so they are copied first.
   */
  #take(chunk: Chunk): void {
    if (chunk.at > this.#nextProposed) {
      this.#came.set(chunk.at, { ...chunk, bytes: chunk.bytes.slice() });
    }
    if (chunk.at !== this.#nextProposed) return;
    let next: Chunk | undefined = chunk;
    while (next !== undefined) {
      this.#propose(next);
      next = this.#came.get(this.#nextProposed);
      this.#came.delete(this.#nextProposed);
    }
  }

  #propose(chunk: Chunk): void {
    const { kind, bytes } = chunk;
    this.#nextProposed++;
    this.host.took(bytes.length);
    if (kind === 'contentEnd') this.#isWhole = true;
    else if (kind !== 'content') {
      this.#rounds++;
      this.#restBytes = bytes.length;
    }
    this.host.propose(encodeChunk(this.of, chunk));
    this.proposed(kind === 'entriesEnd');
  }

  /** A hook with which the simulator injects the bug of acting before the commit (J6). */
  protected proposed(_isLast: boolean): void {}
}
