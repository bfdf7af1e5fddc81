/**
 * A node as its owner sees it, over all its lives: its state, its apply streams, what it is asked.
 */

import type { MessagePort } from 'node:worker_threads';
import { ConclaveError } from '../errors.js';
import { queueMicrotask } from '../timers.js';
import type { ApplyStream } from './apply-stream.js';
import type { FromNode, NodeState, Outcome, ToNode } from './node-protocol.js';

export interface NodeLinkOptions {
  readonly name: string;
  /** Opens a channel to the present life. */
  readonly open: () => MessagePort;
  /** Its state has changed, or it has died. */
  readonly onState: (link: NodeLink) => void;
}

/** How a wait ended; `died`: the node did, before anything was known. */
export type Settled = Outcome | 'died';

interface Request {
  readonly resolve: (problem: string | undefined) => void;
  readonly reject: (error: ConclaveError) => void;
}

export class NodeLink {
  readonly name: string;
  readonly #options: NodeLinkOptions;
  #port: MessagePort | undefined;
  #state: NodeState | undefined;
  #isAlive = false;
  #ids = 0;
  readonly #streams = new Map<number, ApplyStream>();
  readonly #waits = new Map<number, (settled: Settled) => void>();
  /** Waits of this tick, which leave together. */
  #newWaits: [number, number, number][] = [];
  readonly #snapshots = new Map<number, Request>();
  readonly #deaths = new Set<() => void>();

  constructor(options: NodeLinkOptions) {
    this.name = options.name;
    this.#options = options;
  }

  /** Undefined while it is dead, or has not booted yet. */
  get state(): NodeState | undefined {
    return this.#state;
  }

  /** Its thread has been started and has not died. */
  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** A life begins. */
  up(): void {
    this.#isAlive = true;
    const port = this.#options.open();
    this.#port = port;
    port.on('message', (message: FromNode) => {
      if (this.#port === port) this.#hear(message);
    });
    for (const stream of this.#streams.values()) stream.resume();
  }

  /** The life has ended: what was asked of it has no answer. */
  down(): void {
    this.#isAlive = false;
    this.#port?.close();
    this.#port = undefined;
    this.#state = undefined;
    for (const settle of this.#waits.values()) settle('died');
    this.#waits.clear();
    this.#newWaits = [];
    for (const { reject } of this.#snapshots.values()) reject(this.#deathError());
    this.#snapshots.clear();
    for (const tell of [...this.#deaths]) tell();
    this.#deaths.clear();
    this.#options.onState(this);
  }

  /** No stream goes on. */
  close(): void {
    for (const stream of this.#streams.values()) stream.end();
    this.#streams.clear();
    this.down();
  }

  /** `promise`, unless the node dies before: then whether it had an effect is unknown. */
  whileAlive<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const tell = () => reject(this.#deathError());
      this.#deaths.add(tell);
      promise.then(resolve, reject).finally(() => this.#deaths.delete(tell));
    });
  }

  /** Adds the stream that `make` makes of a number of its own and of how to reach the node. */
  stream(make: (id: number, post: (message: ToNode) => void) => ApplyStream): ApplyStream {
    const stream = make(++this.#ids, (message) => this.#post(message));
    this.#streams.set(stream.id, stream);
    if (this.#port !== undefined) stream.resume();
    return stream;
  }

  dropStream(stream: ApplyStream): void {
    this.#streams.delete(stream.id);
  }

  /** What becomes of the proposal that was taken at `index`, in `term`, once that is applied. */
  settled(index: number, term: number): Promise<Settled> {
    if (this.#port === undefined) return Promise.resolve('died');
    return new Promise((resolve) => {
      const id = ++this.#ids;
      this.#waits.set(id, resolve);
      this.#newWaits.push([id, index, term]);
      if (this.#newWaits.length === 1) queueMicrotask(this.#postWaits);
    });
  }

  /** Resolves with what is wrong with it, or undefined. */
  snapshot(index: number, bytes: Uint8Array): Promise<string | undefined> {
    return new Promise((resolve, reject) => {
      if (this.#port === undefined) {
        reject(this.#deathError());
        return;
      }
      const id = ++this.#ids;
      this.#snapshots.set(id, { resolve, reject });
      this.#post({ type: 'snapshot', id, index, bytes });
    });
  }

  #hear(message: FromNode): void {
    switch (message.type) {
      case 'state':
        this.#state = message.state;
        this.#options.onState(this);
        break;
      case 'entries':
      case 'restored':
        this.#streams.get(message.id)?.take(message);
        break;
      case 'settled':
        for (const [id, outcome] of message.settled) this.#settle(id, outcome);
        break;
      case 'snapshotTaken':
        this.#snapshots.get(message.id)?.resolve(message.problem);
        this.#snapshots.delete(message.id);
        break;
    }
  }

  #settle(id: number, outcome: Outcome): void {
    this.#waits.get(id)?.(outcome);
    this.#waits.delete(id);
  }

  readonly #postWaits = (): void => {
    const waits = this.#newWaits;
    this.#newWaits = [];
    if (waits.length > 0) this.#post({ type: 'await', waits });
  };

  #post(message: ToNode): void {
    this.#port?.postMessage(message);
  }

  #deathError(): ConclaveError {
    const message = `node '${this.name}' has died: whether it had an effect is unknown`;
    return new ConclaveError('TIMEOUT', message);
  }
}
