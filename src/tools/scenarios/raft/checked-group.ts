/**
 * Starts the nodes of a simulated Raft group. Every scenario and lab test starts its nodes here, so
 * Raft's checker sees all their steps, messages, synced records and applied entries.
 *
 * A test makes each node of each scenario send a vote that is not on its disk, and fails if the
 * checker misses one. The checker assumes that disks keep their synced writes, except after
 * `RaftChecker.putBack`.
 */
import type { RaftPorts, RaftService, RaftSpawnInput } from '../../../../actors/raft/raft-actor.js';
import { type RsmSpawnInput, rsmActor } from '../../../../actors/rsm/rsm-actor.js';
import {
  type Configuration,
  NO_MEMBERS,
  simpleConfiguration,
} from '../../../../machines/raft/configuration.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';
import type { SpawnOptions } from '../../sim/sim-actor.js';
import type { SimPortContext, SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import { RaftChecker, type RaftCheckerOptions } from './checker.js';
import type { Step } from './targeted-faults.js';

interface GroupOptions extends Omit<RaftCheckerOptions, 'initial'> {
  /** The initial members. Any other node starts without members, and waits to be added. */
  readonly voters: readonly string[];
}

interface NodeOptions extends Omit<SpawnOptions, 'observe'> {
  /** Default: `rsmActor`. */
  readonly definition?: ActorBinding['definition'];
  /** The group adds the initial `configuration`, unless the input has one. */
  readonly input: Pick<RaftSpawnInput, 'options'> & Partial<RsmSpawnInput>;
  /** Creates the log, the snapshot store and the service of each incarnation. */
  readonly ports: SimPorts;
  /** Called after the checks of each step. */
  readonly observe?: (step: Step) => void;
  /** Called with the ports of each new incarnation. */
  readonly onStart?: (name: string, ports: RaftPorts) => void;
}

export class CheckedGroup {
  readonly checker: RaftChecker;
  readonly #voters: readonly string[];
  readonly #initial: Configuration;

  constructor(sim: Simulation, { voters, ...options }: GroupOptions) {
    this.#voters = voters;
    this.#initial = simpleConfiguration({ voters, learners: [] });
    this.checker = new RaftChecker(sim, { ...options, initial: this.#initial });
  }

  /** Starts the named nodes, by default the initial members. More nodes may follow later. */
  spawn(node: NodeOptions, names = this.#voters): void {
    const { checker } = this;
    const { definition = rsmActor, onStart, ...options } = node;
    const ports: SimPorts = (context) => {
      const made = node.ports(context);
      this.#watchService(made['service'] as RaftService, context);
      onStart?.(context.name, made as unknown as RaftPorts);
      return made;
    };
    for (const name of names) {
      const configuration = this.#voters.includes(name) ? this.#initial : NO_MEMBERS;
      const input = { configuration, ...node.input };
      const observe = checker.addNode(name, node.observe);
      checker.sim.spawn(name, { definition }, { ...options, input, ports, observe });
      checker.watchDisk(name);
    }
  }

  /** Reports each entry and snapshot that Raft passes to the service, before the service runs. */
  #watchService(service: RaftService, { name }: SimPortContext): void {
    const { checker } = this;
    const { apply, restore, restoreFrom } = service;
    service.apply = (index, term, command) => {
      checker.applied(name, { index, term, command });
      apply.call(service, index, term, command);
    };
    // Raft calls only one of these two methods, but `restoreFrom` may call `restore`.
    if (restoreFrom === undefined) {
      service.restore = (index, term, bytes) => {
        checker.restored(name, index, () => bytes);
        restore.call(service, index, term, bytes);
      };
    } else {
      service.restoreFrom = (index, term, source) => {
        checker.restored(name, index, () => source.read(0, source.sizeBytes));
        restoreFrom.call(service, index, term, source);
      };
    }
  }
}
