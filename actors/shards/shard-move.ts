/**
 * One shard on its way to this group, as the group's leader drives it: takes a copy of its content
 * while the source serves it, a few chunks ahead of what is in the log; then what was executed
 * since; and when little of that is left, has the source freeze the shard and takes the rest. When
 * all of it is committed here the source deletes what it has. Whatever does not come on for a while
 * is asked for again, from where the group's state stands.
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
  /** Asks the source. Undefined: no answer. */
  ask(kind: RequestKind, bytes: Uint8Array, done: (result: Uint8Array | undefined) => void): void;
  /** A command, in parts. */
  propose(command: readonly Uint8Array[]): void;
  /** Counts content that has come, of any shard. */
  took(sizeBytes: number): void;
  /** How long to wait before more content of any shard may be asked for. */
  waitMicros(): Micros;
}

export interface MoveLimits {
  readonly retryMicros: Micros;
  readonly windowChunks: number;
}

/** A source that is not there yet is asked again after this share of the retry time. */
const NOT_YET_SHARE = 20;
/** So much is left to execute when a shard is frozen: a few milliseconds' work. */
const REST_BYTES = 64 * 1024;
/** A shard that is written faster than this group takes it is frozen after so many rounds. */
const ROUNDS_MAX = 256;
/** So many short rounds tell how long one takes; and after so many it is frozen anyway. */
const SHORT_ROUNDS_MIN = 3;
const SHORT_ROUNDS_MAX = 16;
/** Both groups are calm when the last round took no longer than so many times the quickest. */
const CALM_RATIO = 1.5;

export class ShardMove {
  readonly slot: ShardSlot;
  protected readonly of: ShardInConfiguration;
  readonly #limits: MoveLimits;
  protected readonly host: MoveHost;
  /** Whether the move is under way; other moves from the same source wait for it. */
  hasBegun = false;
  #isAsking = false;
  #askAt: Micros = 0;
  /** The number of the copy that is being taken; 0: none has been begun. */
  #copy = 0;
  /** Requests for chunks without an answer yet. */
  #openCount = 0;
  /** The next chunk to ask for, and to propose. */
  #nextAsked = 0;
  #nextProposed = 0;
  readonly #came = new Map<number, Chunk>();
  /** All of the content has been proposed. */
  #isWhole = false;
  /** Chunks of what was executed since, and the size of the latest. */
  #rounds = 0;
  #restBytes = 0;
  /** When the latest began, and how long the short ones took until they were committed. */
  #roundAt: Micros = 0;
  #roundsMicros: Micros[] = [];
  #isFrozen = false;
  /** The chunks in the log when the move last made progress, and the time of that. */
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
      // The entry may be refused, or lost with the office.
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

  /** Chunks of this copy that have been applied here. */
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
   * Little is left, and a disk or a thread that stands still would not be felt twice: clients wait
   * from here until all is committed.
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

  /** Chunks that were proposed have not come into the log: asks for them again. */
  #goBack(now: Micros): void {
    this.#seenAt = now;
    this.#came.clear();
    this.#nextAsked = this.#applied;
    this.#nextProposed = this.#applied;
  }

  /** The source has lost the copy, with its leader. */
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
      // Otherwise it is beyond the last: those before it say so.
      else if (typeof chunk !== 'string') this.#take(chunk);
    });
  }

  /** Its bytes are a view. */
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

  /** A seam for the simulator: what is proposed is not committed (J6). */
  protected proposed(_isLast: boolean): void {}
}
