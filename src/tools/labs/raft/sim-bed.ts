/**
 * The simulated fixture for the Raft labs: production nodes (`raftActor`) with the labs' service
 * and network. The Raft invariants (`scenarios/raft/checker.ts`) are checked after every
 * event.
 */

import type { LogCache } from '../../../../actors/log-cache.js';
import { decodeProposeResult } from '../../../../actors/raft/clients.js';
import { commandOf } from '../../../../actors/raft/entries.js';
import { defineRaftActor, raftActor, raftPorts } from '../../../../actors/raft/raft-actor.js';
import { createRaftMachine } from '../../../../machines/raft/machine.js';
import { RAFT_REDUCERS } from '../../../../machines/raft/reducers.js';
import { RAFT_BUGS, raftDefinition } from '../../sim/scenarios/raft/bugs/index.js';
import { CheckedGroup } from '../../sim/scenarios/raft/checked-group.js';
import { LabNetwork } from '../lab-network.js';
import { type BedOptions, type LabTest, labTest } from '../lab-test.js';
import type { SimWorld } from '../sim-world.js';
import { LAB_BUGS } from './lab-bugs.js';
import { LabService, readSnapshot } from './lab-service.js';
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
  /** The logs of the running servers, by address. */
  readonly #logs = new Map<string, LogCache>();
  /** `term.at` → the index that the labs would have answered to `Start`. */
  readonly #indices = new Map<string, number>();

  constructor(world: SimWorld, plan: RaftLabPlan, { bug, checksInvariants }: BedOptions) {
    const names = serverNames(plan);
    this.#world = world;
    const network = new LabNetwork(world.network, networkOf(plan));
    this.lab = new RaftLab(world, network, names, (term, at) => this.#indices.get(`${term}.${at}`));
    this.#watchProposals();
    const { definition, options } = serverWith(bug);
    const stateIn = (bytes: Uint8Array): number => readSnapshot(bytes).state;
    new CheckedGroup(world.sim, { voters: names, stateIn, isMuted: !checksInvariants }).spawn({
      definition,
      input: { options },
      ports: ({ name, complete }) =>
        raftPorts(
          new LabService({
            snapshotEvery: plan.snapshotEvery ?? 0,
            report: (report) => this.lab.reported(names.indexOf(name), report),
            snapshot: (index, bytes) =>
              complete('service', { type: 'snapshotTaken', index, bytes }),
          }),
        ),
      onStart: (name, { log }) => this.#logs.set(name, log),
    });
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
      const log = this.#logs.get(from) as LogCache;
      let index = this.lab.appliedBy(server);
      log.forEach(this.lab.appliedAt(server) + 1, result.index, (_, entry) => {
        if (commandOf(entry) !== null) index++;
      });
      this.#indices.set(`${result.term}.${result.index}`, index);
    });
  }
}
