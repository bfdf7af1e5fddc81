/** Remote clerks append to one key, compete for one lock, and campaign in one election. */

import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { performance, sleep } from '../../../src/runtime/support/timers.js';
import type { Clerk } from '../../../src/services/kv/clerk.js';
import { KvStore } from '../../../src/services/kv/kv-store.js';
import type { ClientMachine } from '../../../src/tools/scenarios/remote/client-machine.js';
import { RemoteCluster } from '../../../src/tools/scenarios/remote/cluster.js';
import { randomRemotePlan, SECOND } from '../../../src/tools/scenarios/remote/plan.js';
import {
  FAULT_CLASSES,
  type Scenario,
  type ScenarioRun,
  type World,
} from '../../../src/tools/sim/scenario.js';
import { useVirtualTime } from './virtual-timers.js';

const CLIENTS = ['a', 'b', 'c'];
const TTLS_MS = [300, 1_000, 2_000];

/** A grant, with a test of whether its holder may still rely on it. */
interface Claim {
  readonly token: number;
  isValid(): boolean;
}

export const clerksScenario: Scenario = {
  name: 'clerks',
  description: 'The locks, elections and writes of remote clerks.',
  defaultNodes: 3,
  bugs: {},
  start: (world) => new ClerksRun(world).run(),
};

class ClerksRun {
  readonly #world: World;
  readonly #cluster: RemoteCluster;
  readonly #claims = { lock: new Set<Claim>(), leadership: new Set<Claim>() };
  #finished = 0;

  constructor(world: World) {
    useVirtualTime(world.sim);
    this.#world = world;
    const isSharded = false;
    const plan = randomRemotePlan(world, isSharded);
    // No call may fail here, so sessions are long and disks have space.
    const rsm = { ...plan.store.rsm, sessionTtlMicros: 3_600 * SECOND };
    const store = { ...plan.store, replicas: 3, options: DEFAULT_OPTIONS, rsm };
    const faults = { writesPerFault: 40, faultMicros: 15 * SECOND, hasShortages: false };
    this.#cluster = new RemoteCluster(world, { ...plan, ...faults, store });
  }

  run(): ScenarioRun {
    const { sim } = this.#world;
    for (const [kind, claims] of Object.entries(this.#claims)) {
      sim.invariant(kind, () => {
        const newest = Math.max(...[...claims].map(({ token }) => token));
        const stale = [...claims].find((it) => it.token < newest && it.isValid());
        return stale && `token ${stale.token} is still valid after the grant of ${newest}`;
      });
    }
    for (const name of CLIENTS) {
      this.#client(name).catch((error) => sim.violate('exception', `${name}: ${error}`));
    }
    return {
      // The class `clock` causes more drift than a lock allows for.
      faults: { ...this.#cluster.targets, classes: FAULT_CLASSES.filter((it) => it !== 'clock') },
      heal: () => this.#cluster.heal(),
      isDone: () => this.#finished === CLIENTS.length,
      livenessMicros: 120_000_000,
    };
  }

  async #client(name: string): Promise<void> {
    const machine = await new Promise<ClientMachine>((done) => this.#cluster.addClient(name, done));
    // Its locks and elections entitle it to a spare connection.
    machine.holdsLease = true;
    const store = new KvStore(machine.store);
    const clerk = store.clerk();
    const repeat = async (task: (round: number) => Promise<void>): Promise<void> => {
      for (let round = 0; !this.#cluster.faults.isOver; round++) {
        await task(round);
        await sleep(this.#world.random.below(500));
      }
    };
    await Promise.all([
      repeat((round) => this.#append(clerk, name, round)),
      repeat(() => this.#lock(clerk)),
      repeat(() => this.#campaign(clerk, name)),
    ]);
    machine.expectClose();
    await store.close();
    this.#finished++;
  }

  async #append(clerk: Clerk, name: string, round: number): Promise<void> {
    const { sim } = this.#world;
    await clerk.append('key', name);
    const count = [...((await clerk.get('key')) ?? '')].filter((it) => it === name).length;
    if (count === round + 1) sim.sometimes('append');
    else sim.violate('append', `${round + 1} appends of ${name} took effect ${count} times`);
  }

  async #lock(clerk: Clerk): Promise<void> {
    const { random } = this.#world;
    const held = await clerk.lock('lock').acquire({ ttlMs: random.pick(TTLS_MS) });
    let isReleased = false;
    this.#granted('lock', held.token, () => !isReleased && performance.now() < held.untilMs);
    while (random.bernoulli(1, 2)) {
      await sleep(random.below(1_000));
      await held.renew(random.pick(TTLS_MS));
    }
    isReleased = random.bernoulli(1, 3);
    if (isReleased) await held.release();
  }

  async #campaign(clerk: Clerk, value: string): Promise<void> {
    const { sim, random } = this.#world;
    const ttlMs = random.pick(TTLS_MS);
    const leadership = await clerk.election('election').campaign({ value, ttlMs });
    // Reading `isLeading` can end the leadership, which would hide a late abort event.
    let isLeading = leadership.isLeading;
    leadership.signal.addEventListener('abort', () => {
      isLeading = false;
    });
    this.#granted('leadership', leadership.token, () => isLeading);
    await sleep(random.below(5_000));
    if (!isLeading) sim.sometimes('step-down');
    await leadership.resign();
  }

  #granted(kind: 'lock' | 'leadership', token: number, isValid: () => boolean): void {
    const [{ sim }, claims] = [this.#world, this.#claims[kind]];
    if ([...claims].some((it) => it.token === token)) sim.violate(kind, `two grants of ${token}`);
    claims.add({ token, isValid });
    sim.sometimes(kind);
  }
}
