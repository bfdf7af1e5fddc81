/**
 * The simulated fixture for the Raft labs: production nodes (`raftActor`) with the labs' service
 * and network. The Raft invariants (`scenarios/raft/checker.ts`) are checked after every
 * event.
 */

import type { LogCache } from '../../../../actors/log-cache.js';
import { decodeProposeResult } from '../../../../actors/raft/clients.js';
import { commandOf } from '../../../../actors/raft/entries.js';
import { defineRaftActor, raftActor, raftPorts } from '../../../../actors/raft/raft-actor.js';
import { type RaftSnapshot, roleOf } from '../../../../machines/raft/invariants.js';
import { createRaftMachine } from '../../../../machines/raft/machine.js';
import { RAFT_REDUCERS } from '../../../../machines/raft/reducers.js';
import type { RaftOptions } from '../../../../machines/raft/state.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { RAFT_BUGS, raftDefinition } from '../../scenarios/raft/bugs/index.js';
import { CheckedGroup } from '../../scenarios/raft/checked-group.js';
import { LabNetwork } from '../lab-network.js';
import type { BedOptions } from '../lab-test.js';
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
import {
  type RaftBed,
  type RaftTest,
  type RaftUnderTest,
  type ServerState,
  testOn,
} from './raft-test.js';

/** Conclave's own Raft. */
export const BUILT_IN_RAFT: RaftUnderTest = {
  prefix: 'raft',
  bugs: { ...LAB_BUGS, ...RAFT_BUGS },
  start: (world, plan, options) => new BuiltInBed(world, plan, options),
};

export function raftTest(
  part: string,
  name: string,
  plan: RaftLabPlan,
  script: RaftScript,
): RaftTest {
  return testOn(BUILT_IN_RAFT, { part, name, plan, script });
}

/**
 * The default options hide some mistakes. For example, a leader that sends its no-op together with
 * the older entries never meets the situation of Figure 8.
 */
function variedOptions(random: Prng): Partial<RaftOptions> {
  return {
    ...(random.bernoulli(2, 3) && { preVote: false, checkQuorum: false }),
    ...(random.bernoulli(1, 2) && { windowEntries: 1, appendBytesMax: 1 }),
    ...(random.bernoulli(1, 2) && { reserveMicros: 0 }),
  };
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

class BuiltInBed implements RaftBed {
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
      input: { options: { ...options, ...(plan.isSearch && variedOptions(world.random)) } },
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
    // A slow disk exposes a node that relies on a write before its sync.
    for (const name of plan.isSearch ? names : []) {
      world.sim
        .disk(name)
        .setFaults({ syncMicrosMin: world.random.pick([1000, 1000, 1000, 6000]) });
    }
  }

  stateOf(server: number): ServerState | undefined {
    const state = this.#world.sim.state<RaftSnapshot>(this.lab.name(server));
    return state && { term: state.context.currentTerm, isLeader: roleOf(state) === 'leader' };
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
