/**
 * The simulated fixture for a user's Raft: its servers, their disks, the service and the checker.
 */
import type { ProposeResult } from '../../../../actors/raft/clients.js';
import type { Simulation } from '../../sim/index.js';
import type { ProgramHost } from '../../sim/program.js';
import type { BedOptions } from '../lab-test.js';
import type { LabStatus } from '../lab-world.js';
import { decodeCommand } from '../raft/lab-service.js';
import type { RaftLab } from '../raft/raft-lab.js';
import type { RaftLabPlan } from '../raft/raft-plan.js';
import type { RaftBed, RaftUnderTest, ServerState } from '../raft/raft-test.js';
import { Pending } from '../script.js';
import type { SimWorld } from '../sim-world.js';
import type { Command } from './interface.js';
import { CODE_ERROR } from './misuse.js';
import { type ApplyEffect, type Call, OwnServer } from './own-server.js';
import { OwnService } from './own-service.js';
import type { OwnSnapshot } from './own-state.js';
import { OWN_DESCRIBER } from './own-story.js';
import { encodedSize } from './plain-data.js';
import { type RaftCode, RaftModule } from './raft-module.js';
import type { SafetyChecker } from './safety-checker.js';
import type { Disk } from './server-host.js';
import { failOnce, userLab } from './user-lab.js';

/** The names of the scenarios on a user's Raft start with this word. */
export const OWN_RAFT = 'own-raft';

/** A call of `start()` and its result each take as long as a message, as for the built-in Raft. */
const HOP_MICROS = 1000;
/** The messages per server and second that count as a flood, before and after the first command. */
const FLOOD = { idle: 1000, busy: 20_000 };

export function ownRaft(code: RaftCode): RaftUnderTest {
  const module = new RaftModule(code);
  return {
    prefix: OWN_RAFT,
    bugs: {},
    describer: OWN_DESCRIBER,
    start: (world, plan, options) => new OwnBed(module, world, plan, options),
  };
}

class OwnBed implements RaftBed {
  readonly lab: RaftLab;
  readonly #sim: Simulation;
  readonly #module: RaftModule;
  readonly #service: OwnService;
  readonly #checker: SafetyChecker | undefined;
  readonly #disks = new Map<string, Disk>();
  /** The latest incarnation of each server. */
  readonly #servers = new Map<string, OwnServer>();
  /** `term.index` of an accepted command → the index that the course would have returned. */
  readonly #indexes = new Map<string, number>();

  constructor(module: RaftModule, world: SimWorld, plan: RaftLabPlan, options: BedOptions) {
    this.#sim = world.sim;
    this.#module = module;
    const { lab, checker } = userLab(world, plan, options, {
      propose: (name, command) => this.#propose(name, decodeCommand(command)),
      status: (name) => Pending.of(this.#status(name)),
      savedBytes: (name) => encodedSize(this.#disks.get(name)?.state),
      indexOf: (term, at) => this.#indexes.get(`${term}.${at}`),
    });
    this.lab = lab;
    this.#checker = checker;
    this.#service = new OwnService(lab, plan.snapshotEvery ?? 0);
    for (const [server, name] of lab.names.entries()) {
      this.#disks.set(name, { state: undefined, snapshot: undefined });
      world.sim.spawnProgram(name, (host) => this.#boot(server, host));
    }
  }

  stateOf(server: number): ServerState | undefined {
    return this.#sim.state<OwnSnapshot>(this.lab.name(server))?.ownRaft;
  }

  #boot(server: number, host: ProgramHost): OwnServer {
    const sim = this.#sim;
    const name = this.lab.name(server);
    const disk = this.#disks.get(name) as Disk;
    this.lab.began(server);
    if (disk.snapshot !== undefined) this.#service.restore(server, disk.snapshot);
    const program = new OwnServer(host, {
      name,
      servers: this.lab.names,
      disk,
      module: this.#module,
      now: () => sim.now,
      messagesMax: () => (this.#service.hasCommands ? FLOOD.busy : FLOOD.idle),
      hasFailed: () => sim.violations.length > 0,
      fail: (detail) => failOnce(sim, CODE_ERROR, detail),
      narrate: (text) => sim.narrate(name, text),
      apply: (effect) => this.#apply(server, effect),
      stepped: (cause, before, after) => {
        this.#checker?.stepped(name, cause, before.ownRaft, after.ownRaft);
        if (cause.kind !== 'start' || !cause.result?.isLeader) return;
        const { term, index } = cause.result;
        this.#indexes.set(`${term}.${index}`, this.#service.started(server, cause.command, index));
      },
    });
    this.#servers.set(name, program);
    return program;
  }

  #apply(server: number, effect: ApplyEffect): Call | undefined {
    const name = this.lab.name(server);
    const problem = this.#service.problemWith(server, effect);
    if (problem !== undefined) this.lab.world.fail(`${name} ${problem}`);
    else if (effect.type === 'apply') this.#checker?.applied(name, effect.index, effect.command);
    return this.#service.apply(server, effect);
  }

  #propose(name: string, command: Command): Pending<ProposeResult | undefined> {
    const answer = new Pending<ProposeResult | undefined>();
    const call: Call = { kind: 'start', command };
    const server = this.#servers.get(name);
    // Equal tie keys keep simultaneous calls in order.
    this.#sim.kernel.at(this.#sim.now + HOP_MICROS, () => server?.post(call), 0);
    this.#sim.after(2 * HOP_MICROS, () => {
      answer.settle(call.result?.isLeader ? { ...call.result, isLeader: true } : undefined);
    });
    return answer;
  }

  #status(name: string): LabStatus | undefined {
    const state = this.#sim.state<OwnSnapshot>(name)?.ownRaft;
    return state && { currentTerm: state.term, isLeader: state.isLeader };
  }
}
