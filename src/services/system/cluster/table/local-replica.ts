/** Receives the memory that this server's replica of the table announces from its thread. */
import { randomUUID } from 'node:crypto';
import { BroadcastChannel, receiveMessageOnPort } from 'node:worker_threads';
import { TableMemory } from './table-memory.js';

export interface ReplicaInput {
  /** The name of a `BroadcastChannel`. One process may run several servers. */
  readonly memoryChannel: string;
}

/** A memory may be announced repeatedly, always with the same `id`. */
export interface Announcement {
  readonly id: string;
  readonly buffer: ArrayBufferLike;
}

export class LocalReplica {
  readonly input: ReplicaInput = { memoryChannel: `conclave table ${randomUUID()}` };
  readonly #channel = new BroadcastChannel(this.input.memoryChannel).unref();
  #memory: TableMemory | undefined;
  #id = '';
  #isClosed = false;

  constructor() {
    this.#channel.onmessage = ({ data }) => this.#receive(data);
  }

  /** The memory that was announced last. Its replica may lag, or may have ended. */
  readonly memory = (): TableMemory | undefined => {
    const port = this.#channel as never;
    if (this.#isClosed) return undefined;
    for (let it = receiveMessageOnPort(port); it; it = receiveMessageOnPort(port)) {
      this.#receive(it.message);
    }
    return this.#memory;
  };

  close(): void {
    this.#isClosed = true;
    this.#channel.close();
    this.#memory = undefined;
  }

  #receive({ id, buffer }: Announcement): void {
    if (id !== this.#id) this.#memory = TableMemory.open(buffer);
    this.#id = id;
  }
}
