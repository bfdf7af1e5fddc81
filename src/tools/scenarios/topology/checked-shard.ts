/** A shard's state machine that reports the data of a refused append in the log (S82). */
import { APPEND } from '../../../../actors/kv/commands.js';
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import type { ApplyContext } from '../../../../actors/rsm/state-machine.js';
import { type Cluster, controllerOf } from './cluster.js';

export class CheckedShard extends KvMachine {
  readonly #cluster: Cluster;
  readonly #shard: number;

  constructor(cluster: Cluster, shard: number) {
    super({ wholeBytesMax: 100, chunkBytes: 100 });
    this.#cluster = cluster;
    this.#shard = shard;
  }

  override withoutRefusedData(command: Uint8Array): Uint8Array {
    if (this.#cluster.bug === 'refused-data-replicated') return command;
    return super.withoutRefusedData(command);
  }

  override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    if (context.shortage !== undefined && command[0] === APPEND) {
      const { sim, settledAppends } = this.#cluster;
      // A leader cannot inspect the commands for a shard that has not arrived yet.
      const sentIn = settledAppends.get(`${this.#shard} ${command.join()}`);
      if (sentIn !== undefined && sentIn === controllerOf(this.#cluster)?.newest.number) {
        const entry = `entry ${context.index} of shard ${this.#shard}`;
        sim.violate('topology.S82', `${entry} holds the data of a refused append`);
      }
    }
    return super.apply(command, context);
  }
}
