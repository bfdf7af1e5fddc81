/**
 * Scenario `remote`: production remote clients use a store through production relays. Connections
 * break or go silent, relays restart or lose their replicas, and clients vanish. After the faults,
 * every client must be served and notified. The clients then close, and nothing may remain of them.
 */
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { type Coroutine, runCoroutine, sleep } from '../coroutine.js';
import { injectedBugs } from '../injected-bugs.js';
import { checkHistories } from '../kv/kv.js';
import { unanswered } from '../kv/liveness.js';
import { AppendChecker } from './append-checker.js';
import { Application } from './application.js';
import { CORRECT_PARTS, REMOTE_BUGS } from './bugs.js';
import { RemoteCluster } from './cluster.js';
import { MILLI, randomRemotePlan, SECOND } from './plan.js';

const POLL_MICROS = 100 * MILLI;

export const remoteScenario: Scenario = {
  name: 'remote',
  description: 'Remote clients and their relays, with broken connections and silent servers.',
  defaultNodes: 3,
  hasSmallLimits: true,
  ...injectedBugs(REMOTE_BUGS),
  rareStates: [
    'remote: a client closed a surplus connection',
    'remote: a client ended a silent connection',
    'remote: a client ended a silent handshake',
    'remote: a client left a silent server for another',
    "remote: a client learned of another server's full disk",
    'remote: a client used several relays at once',
    'remote: a full relay rejected a write',
    'remote: a server ended a silent connection',
    'remote: a server ended a silent handshake',
  ],
  start: (world) => new RemoteRun(world).run(),
};

class RemoteRun {
  readonly #cluster: RemoteCluster;
  readonly #checker: AppendChecker;
  /** The current applications. One that ends during the faults is replaced. */
  readonly #applications: Application[] = [];
  #startCount = 0;
  /** The goal that the run waits for, or undefined at its end. */
  #unfinished: string | undefined = 'the faults are not over';

  constructor(world: World) {
    const [, bug] = Object.entries(REMOTE_BUGS).find(([name]) => world.hasBug(name)) ?? [];
    const parts = { ...CORRECT_PARTS, ...bug?.parts };
    const isPeerFull =
      bug === undefined && !world.isCalm && world.sim.stream('plan.full-peer').bernoulli(1, 2);
    this.#cluster = new RemoteCluster(world, { ...randomRemotePlan(world), isPeerFull }, parts);
    this.#checker = new AppendChecker(world.sim);
    const count = world.random.uniform(2, 3);
    for (let slot = 0; slot < count; slot++) {
      this.#start(slot);
      this.#disturb(slot);
    }
  }

  run(): ScenarioRun {
    const kv = this.#checker.history;
    return {
      faults: this.#cluster.targets,
      heal: () => runCoroutine(this.#finish()),
      livenessMicros: 180 * SECOND,
      isDone: () => this.#unfinished === undefined,
      describe: () => this.#unfinished ?? '',
      check: () => checkHistories({ kv, 'versioned-kv': [] }),
      histories: () => ({ kv }),
    };
  }

  #start(slot: number): void {
    const name = `app${++this.#startCount}`;
    this.#applications[slot] = new Application(name, this.#cluster, this.#checker);
  }

  #disturb(slot: number): void {
    const { sim, faults } = this.#cluster;
    const random = sim.stream(`faults.client${slot}`);
    faults.repeat(random, () => {
      const application = this.#applications[slot] as Application;
      const { name, state, machine } = application;
      const fault = random.pick(['silence', 'silence', 'closes', 'loses power'] as const);
      if (fault === 'silence') faults.silence(machine.process, random);
      else if (state === 'running' && sim.allowsFault('client-exit', name, fault)) {
        sim.mark(`${name} ${fault}`);
        if (fault === 'closes') application.close();
        else application.losePower();
        this.#start(slot);
      }
    });
  }

  *#finish(): Coroutine {
    const cluster = this.#cluster;
    const applications = this.#applications;
    cluster.heal();
    while (!cluster.faults.isRepaired) yield* sleep(cluster.sim, POLL_MICROS);
    yield* this.#waitWhile(() => {
      const connecting = applications.find(({ state }) => state === 'connecting');
      return connecting && `L8: ${connecting.name} has never connected`;
    });
    for (const op of ['append', 'get'] as const) {
      for (const application of applications) application.sendFinalRequests(op);
      yield* this.#waitWhile(() => unanswered(applications));
    }
    yield* this.#waitWhile(() => {
      const waiting = applications.find(({ isNotified }) => !isNotified);
      waiting?.sendNotification();
      return waiting && `L8: ${waiting.name} receives no notifications`;
    });
    yield* this.#waitWhile(() => {
      const refusing = applications.find((it) => it.refusedShards().length > 0);
      return refusing && `L17: ${refusing.name} still refuses writes for a disk that has space`;
    });
    for (const application of applications) application.close();
    yield* this.#waitWhile(() => cluster.leftover && `L12: ${cluster.leftover}`);
    cluster.check();
    this.#unfinished = undefined;
  }

  *#waitWhile(findProblem: () => string | undefined): Coroutine {
    for (let problem = findProblem(); problem !== undefined; problem = findProblem()) {
      this.#unfinished = problem;
      yield* sleep(this.#cluster.sim, POLL_MICROS);
    }
  }
}
