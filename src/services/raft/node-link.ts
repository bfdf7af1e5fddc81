/** The owner's handle to one node across restarts: its state, streams and pending requests. */

import type { MessagePort } from 'node:worker_threads';
import { onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { queueMicrotask } from '../../runtime/support/timers.js';
import { ApplyStream } from './apply-stream.js';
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

export class NodeLink {
  readonly name: string;
  readonly #options: NodeLinkOptions;
  #port: MessagePort | undefined;
  #state: NodeState | undefined;
  #ids = 0;
  readonly #streams = new Map<number, ApplyStream>();
  readonly #waits = new Map<number, (settled: Settled) => void>();
  /** Waits created in this tick. They are sent in one message. */
  #newWaits: [number, number, number][] = [];
  readonly #snapshots = new Map<number, (problem: string | undefined) => void>();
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
    return this.#port !== undefined;
  }

  /** Connects to a new incarnation and resumes the streams. */
  up(): void {
    const port = this.#options.open();
    this.#port = port;
    port.on('message', (message: FromNode) => {
      if (this.#port === port) this.#handle(message);
    });
    for (const stream of this.#streams.values()) stream.resume();
  }

  /** Handles the node's exit: fails all pending requests. */
  down(): void {
    this.#port?.close();
    this.#port = undefined;
    this.#state = undefined;
    for (const settle of this.#waits.values()) settle('died');
    this.#waits.clear();
    this.#newWaits = [];
    this.#snapshots.clear();
    for (const fail of [...this.#deaths]) fail();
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
      const fail = () => reject(this.#deathError());
      this.#deaths.add(fail);
      promise.then(resolve, reject).finally(() => this.#deaths.delete(fail));
    });
  }

  /** Streams the applied entries, starting at `from`, until the signal is aborted. */
  stream(from: number, signal: AbortSignal | undefined): ApplyStream {
    const unsubscribe = onAbort(signal, () => void stream.return());
    const onEnd = ({ id }: ApplyStream): void => {
      unsubscribe();
      this.#streams.delete(id);
    };
    const stream = new ApplyStream(++this.#ids, from, (message) => this.#post(message), onEnd);
    this.#streams.set(stream.id, stream);
    stream.resume();
    if (signal?.aborted) void stream.return();
    return stream;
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
    if (this.#port === undefined) return Promise.reject(this.#deathError());
    const taken = new Promise<string | undefined>((resolve) => {
      const id = ++this.#ids;
      this.#snapshots.set(id, resolve);
      this.#post({ type: 'snapshot', id, index, bytes });
    });
    return this.whileAlive(taken);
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
        this.#snapshots.get(message.id)?.(message.problem);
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
