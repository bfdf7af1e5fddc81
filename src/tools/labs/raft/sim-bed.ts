/**
 * The simulated fixture for the Raft labs: production nodes (`raftActor`) with the labs' service
 * and network. The Raft invariants (`scenarios/raft/checker.ts`) are checked after every
 * event.
 */

import { decodeProposeResult } from '../../../../actors/raft/clients.js';
import { commandOf } from '../../../../actors/raft/entries.js';
import { defineRaftActor, raftActor, raftPorts } from '../../../../actors/raft/raft-actor.js';
import { simpleConfiguration } from '../../../../machines/raft/configuration.js';
import { createRaftMachine } from '../../../../machines/raft/machine.js';
import { RAFT_REDUCERS } from '../../../../machines/raft/reducers.js';
import type { SimPorts } from '../../sim/index.js';
import { RAFT_BUGS, raftDefinition } from '../../sim/scenarios/raft/bugs/index.js';
import { RaftChecker } from '../../sim/scenarios/raft/checker.js';
import { LabNetwork } from '../lab-network.js';
import { type BedOptions, type LabTest, labTest } from '../lab-test.js';
import type { SimWorld } from '../sim-world.js';
import { LAB_BUGS } from './lab-bugs.js';
import { LabService } from './lab-service.js';
import { RaftLab } from './raft-lab.js';
import {
  LAB_OPTIONS,
  networkOf,
  type RaftLabPlan,
  type RaftScript,
  serverNames,
} from './raft-plan.js';

/** The plan and the script can also run on worker threads. */
export interface RaftTest extends LabTest {
  readonly plan: RaftLabPlan;
  readonly script: RaftScript;
}

export function raftTest(
  part: string,
  name: string,
  plan: RaftLabPlan,
  script: RaftScript,
): RaftTest {
  const start = (world: SimWorld, options: BedOptions) => {
    const { lab } = new RaftBed(world, plan, options);
    return { script: script(lab), operations: () => lab.committed };
  };
  const bed = { servers: plan.servers, bugs: { ...LAB_BUGS, ...RAFT_BUGS }, start };
  return { ...labTest({ lab: 'raft', part, name }, bed), plan, script };
}

type NodePorts = ReturnType<typeof raftPorts>;

/** The production server, or one with an injected bug from the labs or the simulator. */
function serverWith(bug: string | undefined) {
  if (bug === undefined) return { definition: raftActor, options: LAB_OPTIONS };
  const sabotage = LAB_BUGS[bug];
  if (sabotage === undefined) {
    return { definition: raftDefinition(bug).definition, options: LAB_OPTIONS };
  }
  const machine = createRaftMachine({ ...RAFT_REDUCERS, ...sabotage.reducers });
  return {
    definition: defineRaftActor(machine),
    options: { ...LAB_OPTIONS, ...sabotage.options },
  };
}

class RaftBed {
  readonly lab: RaftLab;
  readonly #world: SimWorld;
  readonly #oracle: RaftChecker | undefined;
  readonly #snapshotEvery: number;
  /** The ports of the running servers, by address. */
  readonly #ports = new Map<string, NodePorts>();
  /** `term.at` → the index that the labs would have answered to `Start`. */
  readonly #indices = new Map<string, number>();

  constructor(world: SimWorld, plan: RaftLabPlan, { bug, checksInvariants }: BedOptions) {
    const names = serverNames(plan);
    this.#world = world;
    this.#snapshotEvery = plan.snapshotEvery ?? 0;
    const initial = simpleConfiguration({ voters: names, learners: [] });
    this.#oracle = checksInvariants ? new RaftChecker(world.sim, { names, initial }) : undefined;
    const network = new LabNetwork(world.network, networkOf(plan));
    this.lab = new RaftLab(world, network, names, (term, at) => this.#indices.get(`${term}.${at}`));
    this.#watchProposals();
    this.#spawn(bug);
  }

  #spawn(bug: string | undefined): void {
    const { names } = this.lab;
    const configuration = simpleConfiguration({ voters: names, learners: [] });
    const { definition, options } = serverWith(bug);
    const input = { options, configuration };
    for (const [server, name] of names.entries()) {
      const ports = this.#portsOf(server);
      const observe = this.#oracle?.observerOf(name);
      this.#world.sim.spawn(name, { definition }, { input, ports, ...(observe && { observe }) });
      this.#oracle?.watchDisk(name);
    }
  }

  #portsOf(server: number): SimPorts {
    return ({ name, incarnation, complete }) => {
      const service = new LabService({
        snapshotEvery: this.#snapshotEvery,
        report: (report) => {
          if (report.type === 'applied') {
            const { at: index, term, bytes: command } = report;
            this.#oracle?.applied(name, incarnation, { index, term, command });
          } else this.#oracle?.restored(name, incarnation, report.at, report.state);
          this.lab.reported(server, report);
        },
        snapshot: (index, bytes) => complete('service', { type: 'snapshotTaken', index, bytes }),
      });
      const ports = raftPorts(service);
      this.#ports.set(name, ports);
      return ports;
    };
  }

  /**
   * The labs' `Start` answers with an index that counts commands only. When a leader admits a
   * proposal its log says how many there are up to it: those applied, and those behind.
   */
  #watchProposals(): void {
    this.#world.sim.watchSends(({ from, kind, payload }) => {
      if (kind !== 'raftProposeResult') return;
      const result = decodeProposeResult(payload);
      if (!result.isLeader) return;
      const server = this.lab.names.indexOf(from);
      const { log } = this.#ports.get(from) as NodePorts;
      let index = this.lab.appliedBy(server);
      log.forEach(this.lab.appliedAt(server) + 1, result.index, (_, entry) => {
        if (commandOf(entry) !== null) index++;
      });
      this.#indices.set(`${result.term}.${result.index}`, index);
    });
  }
}
