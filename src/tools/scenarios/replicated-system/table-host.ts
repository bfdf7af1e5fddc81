/** The table without Raft: each replica applies every command at once, and one serves the reads. */
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import { TableClient } from '../../../services/system/cluster/table/client.js';
import { SystemTable } from '../../../services/system/cluster/table/table.js';
import type { Simulation } from '../../sim/simulation.js';
import { EPOCH_MICROS } from '../kv/options.js';
import type { ClusterBug } from './bugs.js';
import type { BankChecker } from './checker.js';
import { LaggingReplica } from './lagging-replica.js';
import { type FreezingThread, type Network, TABLE } from './threads.js';

const RETRY_MS = 150;

export interface TableParts {
  readonly sim: Simulation;
  readonly network: Network;
  readonly checker: BankChecker;
  readonly bug: ClusterBug | undefined;
}

export class TableHost {
  readonly #parts: TableParts;
  /** The first one is the leader. */
  readonly #replicas: SystemTable[];

  /** The replicas from which the servers' drivers read. They serve no requests. */
  readonly #lagging = new Set<LaggingReplica>();
  readonly #random: Prng;

  constructor(parts: TableParts) {
    this.#parts = parts;
    this.#random = parts.sim.stream('replicas');
    this.#replicas = [this.#newReplica(), this.#newReplica()];
  }

  changeLeader(): void {
    this.#replicas.reverse();
  }

  /** Replaces the leader with a replica that has only its snapshot. */
  restoreLeader(): void {
    const restored = this.#newReplica();
    restored.restore(this.#snapshot());
    this.#replicas[0] = restored;
  }

  /** Returns the replica of a new process. Some processes have none. */
  replicaOn(thread: FreezingThread): LaggingReplica | undefined {
    const { sim, bug } = this.#parts;
    if (this.#random.bernoulli(1, 6)) return undefined;
    const snapshot = (): Uint8Array => this.#snapshot();
    const replica = new LaggingReplica({ sim, bug, random: this.#random, thread, snapshot });
    this.#lagging.add(replica);
    return replica;
  }

  clientOf(server: string, thread: FreezingThread & EventLoop): TableClient {
    const { network } = this.#parts;
    return new TableClient((kind, bytes, done) => {
      let isOver = false;
      const cancel = (): void => {
        isOver = true;
        thread.cancel(timer);
      };
      const finish = (result: Uint8Array): void => {
        if (isOver) return;
        cancel();
        done(result);
        result.fill(0);
      };
      const attempt = (): void => {
        network.send(server, TABLE, [bytes], (request) => {
          const result = kind === 'read' ? this.#read(request) : this.#apply(server, request);
          network.send(TABLE, server, [result], (it) => thread.turn(() => finish(it)));
        });
      };
      const timer = thread.every(RETRY_MS, attempt);
      attempt();
      return cancel;
    }, thread);
  }

  #newReplica(): SystemTable {
    return new (this.#parts.bug?.Table ?? SystemTable)();
  }

  #read(query: Uint8Array): Uint8Array {
    return (this.#replicas[0] as SystemTable).read(query, { nowMicros: this.#parts.sim.now });
  }

  #apply(server: string, command: Uint8Array): Uint8Array {
    const { sim, checker } = this.#parts;
    const time = { timeMicros: sim.now, offsetMicros: EPOCH_MICROS };
    const [result] = this.#replicas.map((it) => it.apply(command, time));
    for (const replica of this.#lagging) {
      if (!replica.receive(command, time)) this.#lagging.delete(replica);
    }
    checker.onCommand(server, command, result as Uint8Array, () => this.#snapshot());
    return result as Uint8Array;
  }

  #snapshot(): Uint8Array {
    return concatenate([...(this.#replicas[0] as SystemTable).snapshot()]);
  }
}
