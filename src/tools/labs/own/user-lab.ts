/** The parts of a fixture that a user's Raft in JavaScript and one in Go have in common. */
import type { ProposeResult } from '../../../../actors/raft/clients.js';
import type { Simulation } from '../../sim/index.js';
import { failureKind } from '../failure-kinds.js';
import { LabNetwork } from '../lab-network.js';
import type { BedOptions } from '../lab-test.js';
import { LAB_CHECK, type LabStatus, type LabWorld } from '../lab-world.js';
import { RaftLab } from '../raft/raft-lab.js';
import { networkOf, type RaftLabPlan, serverNames } from '../raft/raft-plan.js';
import type { ServerState } from '../raft/raft-test.js';
import type { SimWorld } from '../sim-world.js';
import type { StartResult } from './own-server.js';
import { SafetyChecker } from './safety-checker.js';
import { VoteChecker } from './vote-checker.js';

/** The time of a message. The schedules of the search expect a command to take as long. */
export const HOP_MICROS = 1000;
/** Each `persist` copies the whole log, so a test's cost grows with the square of its length. */
const CLIENT_PAUSE_MILLIS = 50;

/** The tester calls the methods of a user's Raft, whereas it sends the built-in one messages. */
interface DirectCalls extends Partial<LabWorld> {
  readonly propose: LabWorld['propose'];
  readonly status: LabWorld['status'];
  /** Returns the index that the course's `Start` would have returned. */
  indexOf(term: number, at: number): number | undefined;
}

/** Without the invariants, a test has only the course's own checks. */
export function userLab(
  world: SimWorld,
  plan: RaftLabPlan,
  { checksInvariants }: BedOptions,
  { indexOf, ...calls }: DirectCalls,
): { lab: RaftLab; checker: SafetyChecker | undefined; votes: VoteChecker | undefined } {
  const { sim, random, network, traffic, isExact } = world;
  sim.kernel.fingerprint = () => sim.violations.slice(0, 1).map(failureKind).join();
  const direct: LabWorld = {
    random,
    network,
    traffic,
    isExact,
    isLenient: !checksInvariants,
    nowMillis: () => world.nowMillis(),
    go: (script) => world.go(script),
    fail: (reason) => failOnce(sim, LAB_CHECK, reason),
    recordFault: (...fault) => world.recordFault(...fault),
    start: (name) => world.start(name),
    kill: (name) => world.kill(name),
    ...calls,
  };
  const links = new LabNetwork(network, networkOf(plan));
  const lab = new RaftLab(direct, links, serverNames(plan), indexOf);
  lab.clientPauseMillis = CLIENT_PAUSE_MILLIS;
  if (!checksInvariants) return { lab, checker: undefined, votes: undefined };
  const fail = (invariant: string, detail: string): void => failOnce(sim, invariant, detail);
  const votes = plan.needsPersistence ? new VoteChecker(lab, fail) : undefined;
  return { lab, checker: new SafetyChecker(lab.majority, fail), votes };
}

/** Only the first failure counts, because the others follow from it. */
export function failOnce(sim: Simulation, invariant: string, detail: string): void {
  if (sim.violations.length === 0) sim.violate(invariant, detail);
}

export function accepted(result: StartResult | undefined): ProposeResult | undefined {
  return result?.isLeader ? { ...result, isLeader: true } : undefined;
}

export function labStatus(state: ServerState | undefined): LabStatus | undefined {
  return state && { currentTerm: state.term, isLeader: state.isLeader };
}
