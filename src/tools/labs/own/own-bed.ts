/**
 * The simulated fixture for a user's Raft: its servers, their disks, the service and the checker.
 */
import type { ProposeResult } from '../../../../actors/raft/clients.js';
import type { Simulation } from '../../sim/index.js';
import type { ProgramHost } from '../../sim/program.js';
import type { BedOptions } from '../lab-test.js';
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
import { OWN_DESCRIBER } from './own-story.js';
import { encodedSize } from './plain-data.js';
import { type RaftCode, RaftModule } from './raft-module.js';
import type { SafetyChecker } from './safety-checker.js';
import type { Disk } from './server-host.js';
import { accepted, failOnce, HOP_MICROS, labStatus, userLab } from './user-lab.js';
import { type UserServerContext, UserServers } from './user-servers.js';

/** The names of the scenarios on a user's Raft start with this word. */
export const OWN_RAFT = 'own-raft';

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
  readonly #servers: UserServers<OwnServer, Disk>;
  /** `term.index` of an accepted command → the index that the course would have returned. */
  readonly #indexes = new Map<string, number>();

  constructor(module: RaftModule, world: SimWorld, plan: RaftLabPlan, options: BedOptions) {
    this.#sim = world.sim;
    this.#module = module;
    this.#servers = new UserServers(world.sim);
    const { lab, checker, votes } = userLab(world, plan, options, {
      propose: (name, command) => this.#propose(name, decodeCommand(command)),
      status: (name) => Pending.of(labStatus(this.#servers.stateOf(name))),
      savedBytes: (name) => encodedSize(this.#servers.disks.get(name)?.state),
      indexOf: (term, at) => this.#indexes.get(`${term}.${at}`),
    });
    this.lab = lab;
    this.#checker = checker;
    this.#service = new OwnService(lab, plan.snapshotEvery ?? 0);
    const emptyDisk = { state: undefined, snapshot: undefined };
    this.#servers.spawn(lab.names, emptyDisk, votes, (...start) => this.#boot(...start));
  }

  stateOf(server: number): ServerState | undefined {
    return this.#servers.stateOf(this.lab.name(server));
  }

  #boot(server: number, host: ProgramHost, context: UserServerContext<Disk>): OwnServer {
    const { name, disk } = context;
    this.lab.began(server);
    if (disk.snapshot !== undefined) this.#service.restore(server, disk.snapshot);
    return new OwnServer(host, {
      ...context,
      module: this.#module,
      messagesMax: () => (this.#service.hasCommands ? FLOOD.busy : FLOOD.idle),
      fail: (detail) => failOnce(this.#sim, CODE_ERROR, detail),
      apply: (effect) => this.#apply(server, effect),
      stepped: (cause, before, after) => {
        this.#checker?.stepped(name, cause, before.ownRaft, after.ownRaft);
        context.votes?.stepped(name, after.ownRaft);
        if (cause.kind !== 'start' || !cause.result?.isLeader) return;
        const { term, index } = cause.result;
        this.#indexes.set(`${term}.${index}`, this.#service.started(server, cause.command, index));
      },
    });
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
    // The call and its result each take as long as a message, as for the built-in Raft.
    this.#servers.callAfter(HOP_MICROS, name, (server) => server.post(call));
    this.#sim.after(2 * HOP_MICROS, () => answer.settle(accepted(call.result)));
    return answer;
  }
}
