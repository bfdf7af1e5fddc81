/** The owner's handle to one node across restarts: its state, streams and pending requests. */

import type { MessagePort } from 'node:worker_threads';
import { ConclaveError } from '../../runtime/support/errors.js';
import { queueMicrotask } from '../../runtime/support/timers.js';
import type { ApplyStream } from './apply-stream.js';
import type { FromNode, NodeState, Outcome, ToNode } from './node-protocol.js';

export interface NodeLinkOptions {
  readonly name: string;
  /** Opens a channel to the node's current incarnation. */
  readonly open: () => MessagePort;
  /** Called when the node's state changes or the node dies. */
  readonly onState: (link: NodeLink) => void;
}

/** The outcome of a proposal. `died` means that the node died before reporting one. */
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
  /** Waits created in this tick. They are sent in one message. */
  #newWaits: [number, number, number][] = [];
  readonly #snapshots = new Map<number, Request>();
  readonly #deaths = new Set<() => void>();

  constructor(options: NodeLinkOptions) {
    this.name = options.name;
    this.#options = options;
  }

  /** Undefined while the node is dead or still starting. */
  get state(): NodeState | undefined {
    return this.#state;
  }

  /** Whether the node's thread has started and has not exited. */
  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** Connects to a new incarnation and resumes the streams. */
  up(): void {
    this.#isAlive = true;
    const port = this.#options.open();
    this.#port = port;
    port.on('message', (message: FromNode) => {
      if (this.#port === port) this.#handle(message);
    });
    for (const stream of this.#streams.values()) stream.resume();
  }

  /** Handles the node's exit: fails all pending requests. */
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

  /** Ends all streams and disconnects. */
  close(): void {
    for (const stream of this.#streams.values()) stream.end();
    this.#streams.clear();
    this.down();
  }

  /** Settles like `promise`, but rejects with `TIMEOUT` if the node dies first. */
  whileAlive<T>(promise: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const tell = () => reject(this.#deathError());
      this.#deaths.add(tell);
      promise.then(resolve, reject).finally(() => this.#deaths.delete(tell));
    });
  }

  /** Registers a stream. `make` receives a unique id and a function that posts to the node. */
  stream(make: (id: number, post: (message: ToNode) => void) => ApplyStream): ApplyStream {
    const stream = make(++this.#ids, (message) => this.#post(message));
    this.#streams.set(stream.id, stream);
    if (this.#port !== undefined) stream.resume();
    return stream;
  }

  dropStream(stream: ApplyStream): void {
    this.#streams.delete(stream.id);
  }

  /** Resolves with the outcome of the proposal at (`index`, `term`) once `index` is applied. */
  settled(index: number, term: number): Promise<Settled> {
    if (this.#port === undefined) return Promise.resolve('died');
    return new Promise((resolve) => {
      const id = ++this.#ids;
      this.#waits.set(id, resolve);
      this.#newWaits.push([id, index, term]);
      if (this.#newWaits.length === 1) queueMicrotask(this.#postWaits);
    });
  }

  /** Gives the node a snapshot. Resolves with the reason for a rejection, or undefined. */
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

  #handle(message: FromNode): void {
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
    const message = `node '${this.name}' has died: the outcome of the request is unknown`;
    return new ConclaveError('TIMEOUT', message);
  }
}
