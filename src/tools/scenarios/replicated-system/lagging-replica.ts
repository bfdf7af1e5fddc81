/** The replica of the table from whose memory a server's drivers read. It applies commands late. */
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { SystemTable } from '../../../services/system/cluster/table/table.js';
import { TableMemory } from '../../../services/system/cluster/table/table-memory.js';
import type { Simulation } from '../../sim/simulation.js';
import type { ClusterBug } from './bugs.js';
import { type FreezingThread, MILLI } from './threads.js';

const LAGS_MS = [1, 20, 400];

interface ReplicaParts {
  readonly sim: Simulation;
  readonly random: Prng;
  readonly bug: ClusterBug | undefined;
  /** The main thread of the replica's process. */
  readonly thread: FreezingThread;
  /** The leader's state now. */
  snapshot(): Uint8Array;
}

export class LaggingReplica {
  memory!: TableMemory;
  readonly #parts: ReplicaParts;
  readonly #table: SystemTable;
  readonly #lagMicrosMax: Micros;
  /** The commands that the replica has received, and not applied. */
  #commands: Parameters<SystemTable['apply']>[] = [];
  /** When the last of them is applied. */
  #busyUntil: Micros = 0;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
    this.#lagMicrosMax = parts.random.pick(LAGS_MS) * MILLI;
    this.#table = new SystemTable({
      createMemory: () => {
        this.memory = TableMemory.create();
        parts.bug?.onMemory?.(this.memory);
        return this.memory;
      },
      announce: () => {},
    });
    this.installSnapshot();
  }

  /** Returns false once the process has ended. */
  receive(...[command, time]: Parameters<SystemTable['apply']>): boolean {
    const { sim, random, thread } = this.#parts;
    const commands = this.#commands;
    if (thread.isOver) return false;
    commands.push([command.slice(), time]);
    this.#busyUntil = Math.max(this.#busyUntil, sim.now + random.uniform(1, this.#lagMicrosMax));
    sim.kernel.at(this.#busyUntil, () => {
      const next = commands.shift();
      if (next !== undefined && commands === this.#commands) this.#table.apply(...next);
    });
    return true;
  }

  stall(micros: Micros): void {
    this.#busyUntil = Math.max(this.#busyUntil, this.#parts.sim.now + micros);
  }

  /** The earlier memory stays as it is, although drivers may still read it. */
  installSnapshot(): void {
    this.#commands = [];
    this.#table.restore(this.#parts.snapshot());
  }
}
