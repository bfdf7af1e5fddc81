/** Runs the `move` chart for one shard: performs its effects and turns the replies into events. */
import {
  type MoveEffect,
  type MoveEvent,
  type MoveLimits,
  moveMachine,
} from '../../machines/shards/move.js';
import { createStepper, type Stepped } from '../../machines/step.js';
import type { Micros } from '../ports.js';
import type { RequestKind } from '../rsm/requests.js';
import {
  decodePulled,
  decodeStepResult,
  encodeChunk,
  encodeDelete,
  encodeFreeze,
  encodePull,
  encodeSourceDeleted,
  type ShardInConfiguration,
  type WantedChunk,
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

const stepper = createStepper(moveMachine);

export class ShardMove {
  readonly slot: ShardSlot;
  readonly #of: ShardInConfiguration;
  readonly #host: MoveHost;
  #state: Stepped<typeof moveMachine>[0];
  #requestsInFlight = 0;
  /** The number of copies that the source has opened for this move. */
  #copyCount = 0;

  constructor(of: ShardInConfiguration, slot: ShardSlot, limits: MoveLimits, host: MoveHost) {
    this.slot = slot;
    this.#of = of;
    this.#host = host;
    [this.#state] = stepper.initial(limits);
  }

  get number(): number {
    return this.#of.number;
  }

  get isQueued(): boolean {
    return this.#state.value === 'queued';
  }

  /** Starts the move if it is queued, and gives it one turn. */
  advance(now: Micros): void {
    const { value, context: log } = this.slot.state;
    if (value === 'claiming') this.#send({ type: 'shardCommitted', now });
    else if (this.isQueued) this.#send({ type: 'started', now });
    const isPaced = this.#host.waitMicros() > 0;
    this.#send({ type: 'tick', now, log, isPaced, isBusy: this.#requestsInFlight > 0 });
  }

  #send(event: MoveEvent): void {
    const [state, effects] = stepper.step(this.#state, event);
    this.#state = state;
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: MoveEffect): void {
    if (effect.type === 'pull') this.#pull(effect);
    else if (effect.type === 'freeze')
      this.#command(encodeFreeze(this.#of, effect), 'sourceFrozen');
    else if (effect.type === 'delete') this.#command(encodeDelete(this.#of), 'sourceDeleted');
    else if (effect.type === 'proposeDeleted') this.#host.propose([encodeSourceDeleted(this.#of)]);
    else {
      // The source drops a copy that is slower than the shard's writes. Each further copy may
      // therefore use twice the rate, or the move could restart forever.
      this.#host.took(effect.chunk.bytes.length / 2 ** Math.max(0, this.#copyCount - 1));
      this.#host.propose(encodeChunk(this.#of, effect.chunk));
    }
  }

  #pull(wanted: WantedChunk): void {
    this.#ask('read', encodePull(this.#of, wanted), (result, now) => {
      const chunk = result === undefined ? 'notYet' : decodePulled(result);
      if (typeof chunk !== 'string') {
        if (wanted.copy === 0) {
          this.#copyCount++;
          this.#send({ type: 'copyOpened', now, copy: chunk.copy });
        }
        this.#send({ type: 'chunkReceived', now, chunk });
      } else if (wanted.copy !== 0 && chunk === 'over') this.#send({ type: 'copyLost', now });
      // The window can extend past the last snapshot chunk. Such a request has not failed.
      else if (wanted.copy === 0 || !wanted.isContent) this.#send({ type: 'requestFailed', now });
    });
  }

  #command(command: Uint8Array, success: 'sourceFrozen' | 'sourceDeleted'): void {
    this.#ask('plain', command, (result, now) => {
      const isDone = result !== undefined && decodeStepResult(result) === 'done';
      this.#send({ type: isDone ? success : 'requestFailed', now });
      if (!isDone || success === 'sourceDeleted') return;
      // The reply to a freeze normally carries the next chunk, which saves a round trip.
      const chunk = decodePulled(result);
      if (typeof chunk === 'string' || chunk.copy !== this.#state.context.copy) return;
      this.#send({ type: 'chunkReceived', now, chunk });
    });
  }

  #ask(
    kind: RequestKind,
    bytes: Uint8Array,
    done: (result: Uint8Array | undefined, now: Micros) => void,
  ): void {
    this.#requestsInFlight++;
    this.#host.ask(kind, bytes, (result) => {
      this.#requestsInFlight--;
      done(result, this.#host.now());
    });
  }
}
