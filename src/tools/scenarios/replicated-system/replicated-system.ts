/**
 * Scenario `replicated-system`: three or five servers run a bank as `startSystem` does, with the
 * production code for takeovers, commits, sessions and drivers. The table has no Raft here, because
 * other scenarios check Raft. The scenario causes its own faults, which include wrong hints that
 * make two servers active at once. Remote callers come and go, and use any server.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { millis } from '../../sim/choices.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { injectedBugs } from '../injected-bugs.js';
import { ACCOUNTS, type BankEvent } from './bank.js';
import { CLUSTER_BUGS } from './bugs.js';
import { CallerProcess } from './caller-process.js';
import { BankChecker } from './checker.js';
import { DRIVERS } from './incarnation.js';
import { type Cluster, ServerProcess } from './server-process.js';
import { TableHost } from './table-host.js';
import { MILLI, Network, TABLE } from './threads.js';

const SECOND = 1000 * MILLI;
/** The requests continue for this long after the faults. */
const LAST_REQUESTS_MICROS = SECOND;
const CLOCK_ERRORS_MS = [0, 500, -500, 20_000, -20_000, 7_200_000, -7_200_000];
const ROLLBACK_MS_MAX = 3_000;
const DEPLOY_POLL_MICROS = 200 * MILLI;
const SERVERS_MIN = 3;
const CALLERS = 2;
const NO_TIMEOUT_MS = 3_600_000;

export const replicatedSystem: Scenario = {
  name: 'replicated-system',
  description: "A system's actors survive the loss of their server, and each call applies once.",
  defaultNodes: SERVERS_MIN,
  drawNodes: (random) => random.pick([3, 5] as const),
  hasSmallLimits: true,
  ...injectedBugs(CLUSTER_BUGS),
  rareStates: [
    "system: a server reports 'expired'",
    "system: a server reports 'handedOver'",
    "system: a server reports 'replaced'",
    "system: a server reports 'unfit'",
    'system: a caller expires, and connects anew',
    'system: a start rejects',
    'system: a write spans several commits',
    'system: two servers are active',
  ],
  start: (world) => new BankRun(world).run(),
};

/** Each fault affects one process, most of them for the given time. */
type Fault = (victim: ServerProcess, micros: Micros, other: ServerProcess) => void;

class BankRun {
  readonly #cluster: Cluster;
  readonly #random: Prng;
  /** The version with which a process starts. */
  #version = 'a';
  #lastId = 0;
  readonly #callers: CallerProcess[] = [];
  #callerCount = 0;
  #healedAt = Infinity;

  constructor({ sim, random, nodes, isCalm, hasBug }: World) {
    const bug = Object.entries(CLUSTER_BUGS).find(([name]) => hasBug(name))?.[1];
    const parts = { sim, bug, network: new Network(sim), checker: new BankChecker(sim) };
    const table = new TableHost(parts);
    const servers = Array.from({ length: Math.max(nodes, SERVERS_MIN) }, (_, at) => `s${at + 1}`);
    this.#cluster = {
      ...parts,
      table,
      random: sim.stream('threads'),
      processes: new Map(),
      connections: new Map(),
      servers,
      rollBack: (it) => this.#rollBack(it),
    };
    this.#random = random;
    for (const name of servers) this.#start(name);
    for (let at = 0; at < CALLERS; at++) this.#startCaller(at);
    const serversRequest = () => this.#request(random.pick([...this.#cluster.processes.values()]));
    const callersRequest = () => this.#request(random.pick(this.#callers));
    this.#repeat(random.pick([100, 300]) * MILLI, LAST_REQUESTS_MICROS, serversRequest);
    this.#repeat(random.pick([300, 900]) * MILLI, LAST_REQUESTS_MICROS, callersRequest);
    if (isCalm) return;
    parts.network.lossPpm = random.pick([0, 10_000, 100_000]);
    parts.network.latePpm = random.pick([0, 2_000, 20_000]);
    // Each seed omits some faults, so that their effects do not hide those of the others.
    const faults = Object.entries(this.#faults()).filter(() => random.bernoulli(2, 3));
    if (faults.length > 0)
      this.#repeat(random.pick([1, 3]) * SECOND, 0, () => this.#inject(faults));
    this.#repeat(random.pick([1, 5]) * SECOND, 0, () => this.#disturbCaller());
    this.#repeat(random.pick([100, 3000]) * MILLI, 0, () => {
      const change = random.bernoulli(1, 4) ? 'restoreLeader' : 'changeLeader';
      if (sim.allowsFault('replica', TABLE, 'changes its replica')) table[change]();
    });
  }

  run(): ScenarioRun {
    const { sim, network, checker, processes } = this.#cluster;
    const unanswered = () => {
      const text = [...processes.values(), ...this.#callers]
        .map((it) => it.unanswered())
        .find(Boolean);
      return text ? `${text} has not ended` : checker.leftover(this.#callers);
    };
    return {
      faults: { actors: [], network: [], classes: [] },
      heal: () => {
        this.#healedAt = sim.now;
        network.heal();
      },
      livenessMicros: 60 * SECOND,
      isDone: () => {
        if (sim.now <= this.#healedAt + LAST_REQUESTS_MICROS) return false;
        return (unanswered() ?? checker.unfinished()) === undefined;
      },
      describe: () => (unanswered() ? `L8: ${unanswered()}` : `L33: ${checker.unfinished()}`),
      check: () => checker.checkTotal(),
      counters: () => ({ 'system.requests': this.#lastId, 'system.epochs': checker.table.epoch }),
    };
  }

  /** Repeats the action until `extraMicros` after the faults have stopped. */
  #repeat(meanMicros: Micros, extraMicros: Micros, act: () => void): void {
    const { sim } = this.#cluster;
    sim.after(1 + this.#random.exponential(meanMicros), () => {
      if (sim.now >= this.#healedAt + extraMicros) return;
      act();
      this.#repeat(meanMicros, extraMicros, act);
    });
  }

  #start(name: string): void {
    this.#cluster.processes.set(name, new ServerProcess(this.#cluster, name, this.#version));
  }

  #startCaller(at: number): void {
    const name = `c${++this.#callerCount}`;
    this.#callers[at] = new CallerProcess(this.#cluster, name, this.#random.pick(ACCOUNTS));
  }

  #disturbCaller(): void {
    const { sim, network, servers } = this.#cluster;
    const random = this.#random;
    const at = random.below(CALLERS);
    const caller = this.#callers[at] as CallerProcess;
    const micros = random.uniform(1, random.pick([2_000, 12_000])) * MILLI;
    const replace = (end: () => void) => () => {
      end();
      this.#startCaller(at);
    };
    const cutCalls = (): void => {
      for (const server of servers) network.cut(caller.name, server, micros);
    };
    const cutAnswers = (): void => {
      for (const server of servers) network.cut(server, caller.name, micros);
    };
    const faults = {
      disconnect: () => caller.disconnect(),
      freeze: () => caller.main.freeze(micros),
      'lose-calls': cutCalls,
      'lose-answers': cutAnswers,
      // The caller may expire with calls that were applied, and whose replies it has not received.
      'lose-answers-then-calls': () => {
        cutAnswers();
        sim.after(Math.min(micros, SECOND), () => sim.now < this.#healedAt && cutCalls());
      },
      kill: replace(() => caller.kill()),
      close: replace(() => caller.main.turn(() => caller.close())),
      command: () => {
        const ignore = (): void => {};
        caller.main.turn(() => caller.link.command({ type: 'kill', name: 'bank' }, ignore, ignore));
      },
    };
    const [text, fault] = random.pick(Object.entries(faults));
    if (sim.allowsFault(`caller-${text}`, caller.name, `${text} for ${millis(micros)}`)) fault();
  }

  /** After a delay, the operator restarts the process with the version that loads every state. */
  #rollBack(process: ServerProcess): void {
    this.#version = 'a';
    process.main.after(this.#random.uniform(0, ROLLBACK_MS_MAX), () => {
      if (process.isServing) process.leave(() => this.#start(process.name));
    });
  }

  /** Restarts each server that has another version, and waits for each start. */
  #deployInTurn(version: string): void {
    const { sim, processes } = this.#cluster;
    const all = [...processes.values()];
    const next = all.find((it) => it.version !== version);
    if (next === undefined || this.#version !== version || sim.now >= this.#healedAt) return;
    if (all.every((it) => it.isServing && it.hasStarted)) {
      next.main.turn(() => next.isServing && next.leave(() => this.#start(next.name)));
    }
    sim.after(DEPLOY_POLL_MICROS, () => this.#deployInTurn(version));
  }

  /** One server or remote caller makes a few requests in one turn. */
  #request(process: ServerProcess | CallerProcess): void {
    const { sim } = this.#cluster;
    const random = this.#random;
    for (let count = random.pick([1, 1, 2, 4]); count > 0; count--) {
      const [account = '', to = ''] = random.shuffle(ACCOUNTS);
      const id = ++this.#lastId;
      const type = random.pick([
        'transfer',
        'transfer',
        'transfer',
        'statement',
        'referral',
        'read',
        'read',
        'backup',
      ] as const);
      const delayMs = random.bernoulli(1, 5) ? random.uniform(1, 2_000) : 0;
      const event = { type, id, to, amount: id, delayMs, wantsReply: random.bernoulli(1, 2) };
      const timeoutMs = random.bernoulli(1, 5) ? random.uniform(1, 2_000) : NO_TIMEOUT_MS;
      if (!sim.allowsOperation(type, process.name, `starts ${type} ${id} of '${account}'`))
        continue;
      process.main.turn(() => {
        if (!process.isServing) return;
        if (type === 'backup' && 'backup' in process) process.backup();
        else if (type === 'read' || type === 'backup') process.application?.read(account);
        else process.application?.call(account, event as BankEvent, timeoutMs);
      });
    }
  }

  #inject(faults: readonly (readonly [string, Fault])[]): void {
    const { sim, processes, checker } = this.#cluster;
    const random = this.#random;
    const [text, fault] = random.pick(faults);
    const micros = random.uniform(1, random.pick([500, 5_000, 5_000, 12_000])) * MILLI;
    const all = random.shuffle([...processes.values()]);
    const holder = processes.get(checker.table.holder ?? '');
    const victim = (random.bernoulli(2, 3) && holder) || (all[0] as ServerProcess);
    const other = all.find((it) => it !== victim) as ServerProcess;
    if (victim.main.isOver || !sim.allowsFault(text, victim.name, `${text} for ${millis(micros)}`))
      return;
    fault(victim, micros, other);
  }

  #faults(): Record<string, Fault> {
    const { sim, network, processes } = this.#cluster;
    const restart = ({ name }: ServerProcess, micros: Micros) =>
      sim.after(micros, () => this.#start(name));
    const isolate: Fault = ({ name }, micros) => {
      for (const end of [...this.#cluster.servers, TABLE]) {
        network.cut(name, end, micros);
        network.cut(end, name, micros);
      }
    };
    const suspect: Fault = (victim, micros, other) => {
      other.disconnectedUntil.set(victim.name, sim.now + micros);
      for (const it of processes.values()) it.leader = it === victim ? it.leader : other.name;
      other.main.turn(() => other.server?.reconsider());
    };
    const leave: Fault = (victim, micros) => {
      victim.main.turn(() => victim.isServing && victim.leave(() => restart(victim, micros >> 2)));
    };
    return {
      kill: (victim, micros) => {
        victim.kill();
        restart(victim, micros >> 2);
      },
      'kill-driver': (victim) => {
        const driver = this.#random.pick([...DRIVERS.keys()]);
        victim.main.turn(() => victim.drivers?.restart(driver));
      },
      freeze: ({ main, drivers }, micros) => {
        main.freeze(micros);
        drivers?.thread.freeze(micros);
      },
      'block-main-thread': ({ main }, micros) => main.freeze(micros),
      'stall-replica': ({ replica }, micros) => replica?.stall(micros),
      'install-snapshot': ({ replica }) => replica?.installSnapshot(),
      isolate,
      'cut-link': (victim, micros, other) => network.cut(victim.name, other.name, micros),
      'lose-answers': ({ name }, micros) => network.cut(TABLE, name, micros),
      suspect,
      'isolate-and-suspect': (...given) => {
        isolate(...given);
        suspect(...given);
      },
      'set-clock': (victim) => {
        // The guarantee assumes that a majority of the clocks are right.
        const { servers } = this.#cluster;
        const minority = servers.slice(0, Math.floor((servers.length - 1) / 2));
        const { main } = processes.get(this.#random.pick(minority)) ?? victim;
        main.clock.errorMs = this.#random.pick(CLOCK_ERRORS_MS);
      },
      'rolling-deploy': () => {
        this.#version = this.#version === 'a' ? 'b' : 'a';
        this.#deployInTurn(this.#version);
      },
      leave,
      deploy: (...given) => {
        if (this.#random.bernoulli(1, 3)) this.#version = this.#version === 'a' ? 'b' : 'a';
        leave(...given);
      },
    };
  }
}
