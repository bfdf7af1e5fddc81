/**
 * The simulated fixture for a user's Raft: its servers, their disks, the service and the checker.
 */
import type { ProposeResult } from '../../../../actors/raft/clients.js';
import type { Simulation } from '../../sim/index.js';
import type { ProgramHost } from '../../sim/program.js';
import { LabNetwork } from '../lab-network.js';
import type { BedOptions } from '../lab-test.js';
import { LAB_CHECK, type LabStatus, type LabWorld } from '../lab-world.js';
import { decodeCommand } from '../raft/lab-service.js';
import { RaftLab } from '../raft/raft-lab.js';
import { networkOf, type RaftLabPlan, serverNames } from '../raft/raft-plan.js';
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
import { SafetyChecker } from './safety-checker.js';
import type { Disk } from './server-host.js';

/** The names of the scenarios on a user's Raft start with this word. */
export const OWN_RAFT = 'own-raft';

/** A call of `start()` and its result each take as long as a message, as for the built-in Raft. */
const HOP_MICROS = 1000;
/** The messages per server and second that count as a flood, before and after the first command. */
const FLOOD = { idle: 1000, busy: 20_000 };
/**
 * Each `persist` copies the whole log, so the cost of a test grows with the square of its length.
 */
const CLIENT_PAUSE_MILLIS = 50;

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
    const names = serverNames(plan);
    this.#sim = world.sim;
    this.#module = module;
    const network = new LabNetwork(world.network, networkOf(plan));
    const indexOf = (term: number, at: number) => this.#indexes.get(`${term}.${at}`);
    this.lab = new RaftLab(this.#withDirectCalls(world), network, names, indexOf);
    this.lab.clientPauseMillis = CLIENT_PAUSE_MILLIS;
    this.#service = new OwnService(this.lab, plan.snapshotEvery ?? 0);
    if (options.checksInvariants) {
      this.#checker = new SafetyChecker(this.lab.majority, (id, detail) => this.#fail(id, detail));
    }
    for (const [server, name] of names.entries()) {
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
      fail: (detail) => this.#fail(CODE_ERROR, detail),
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
    if (problem !== undefined) this.#fail(LAB_CHECK, `${name} ${problem}`);
    else if (effect.type === 'apply') this.#checker?.applied(name, effect.index, effect.command);
    return this.#service.apply(server, effect);
  }

  /** Only the first failure counts, because the others follow from it. */
  #fail(invariant: string, detail: string): void {
    if (this.#sim.violations.length === 0) this.#sim.violate(invariant, detail);
  }

  /** The tester calls the methods of a user's Raft, whereas it sends the built-in one messages. */
  #withDirectCalls(world: SimWorld): LabWorld {
    const { random, network, traffic, isExact } = world;
    return {
      random,
      network,
      traffic,
      isExact,
      nowMillis: () => world.nowMillis(),
      go: (script) => world.go(script),
      fail: (reason) => this.#fail(LAB_CHECK, reason),
      recordFault: (...fault) => world.recordFault(...fault),
      start: (name) => world.start(name),
      kill: (name) => world.kill(name),
      propose: (name, command) => this.#propose(name, decodeCommand(command)),
      status: (name) => Pending.of(this.#status(name)),
    };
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
    const saved = this.#disks.get(name)?.state;
    return (
      state && {
        currentTerm: state.term,
        isLeader: state.isLeader,
        get persistBytes(): number {
          return encodedSize(saved);
        },
      }
    );
  }
}
