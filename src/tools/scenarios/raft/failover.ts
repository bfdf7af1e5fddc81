/**
 * Scenario `raft-failover`: failure hints on a healthy network. It alternates between two phases.
 *
 * 1. The leader is healthy, and the followers receive false, late and duplicated hints. The leader
 *    must keep its term (L2), and no node may be elected during its lease (S29). Without a lease,
 *    a majority that includes the first follower in line may depose it, so it gets no such hint.
 * 2. The leader is killed, and the followers receive true hints. They must elect a new leader
 *    before any election timeout could have expired (L1).
 *
 * The scenarios `raft` and `kv` deliver the same hints under all other faults.
 */
import { defineRaftActor, raftPorts } from '../../../../actors/raft/raft-actor.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import { createRaftMachine } from '../../../../machines/raft/machine.js';
import { leaseEnd } from '../../../../machines/raft/reads.js';
import { DEFAULT_OPTIONS, type RaftOptions } from '../../../../machines/raft/state.js';
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import type { Endpoint } from '../../sim/simulation.js';
import { injectedBugs } from '../injected-bugs.js';
import { type RaftBugs, right } from './bugs/raft-bug.js';
import { CheckedGroup } from './checked-group.js';
import { HintSource, type Tenure } from './hints.js';

const MILLI = 1000;
/** The default timings of a store on several servers. */
export const TIMINGS = {
  electionMinMicros: 600 * MILLI,
  electionMaxMicros: 1200 * MILLI,
  heartbeatMicros: 100 * MILLI,
};
/** Without a hint, no follower campaigns sooner than this after the leader's death. */
const FAILOVER_MICROS = TIMINGS.electionMinMicros - TIMINGS.heartbeatMicros;
/** Long enough for the first election, and for a restarted node to catch up. */
const SETTLE_MICROS = 3000 * MILLI;
const FALSE_HINTS = 10;
const HINT_SPREAD_MICROS = 5 * MILLI;

const BUGS: RaftBugs = {
  'wrong-hint-deposes-leader': {
    what: 'a follower campaigns after a hint although the leader has answered it',
    caughtBy: ['L2'],
    under: { leaseReads: false },
    reducers: { trustLeader: (context) => [context, []] },
  },
  'wrong-hint-cuts-lease': {
    what: 'a follower takes a reset connection as proof that the leader is dead',
    caughtBy: ['S29', 'S32'],
    under: { leaseReads: true },
    reducers: { suspectLeader: right.replaceLeader },
  },
  'hint-ignored': {
    what: 'a follower waits for its election timeout although the leader is known to be dead',
    caughtBy: ['L1'],
    reducers: { replaceLeader: (context) => [context, []] },
  },
};

export const raftFailover: Scenario = {
  name: 'raft-failover',
  description: 'Raft with true, false, late and duplicated hints that the leader has failed.',
  defaultNodes: 3,
  drawNodes: (random) => random.pick([3, 5] as const),
  ...injectedBugs(BUGS),
  network: { hopMicros: MILLI / 2, link: PLAIN_LINK },
  start: (world) => new FailoverRun(world).run(),
};

class FailoverRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #options: RaftOptions;
  readonly #hints: HintSource;
  readonly #client: Endpoint;
  /** The leader that must keep its term. Undefined while a failover is allowed. */
  #healthy: Tenure | undefined;
  /** When the latest leader's lease expires, on its own clock. */
  #leaseEnd = 0;
  #isOver = false;
  #isDone = false;

  constructor(world: World) {
    this.#world = world;
    const { sim, random } = world;
    this.#names = Array.from({ length: world.nodes }, (_, i) => `n${i + 1}`);
    this.#hints = new HintSource(sim);
    this.#client = sim.endpoint('client', () => {});
    const bug = Object.entries(BUGS).find(([name]) => world.hasBug(name))?.[1];
    const definition = defineRaftActor(createRaftMachine({ ...right, ...bug?.reducers }));
    const leaseReads = random.bernoulli(1, 2);
    this.#options = { ...DEFAULT_OPTIONS, ...TIMINGS, leaseReads, ...bug?.under };
    new CheckedGroup(sim, { voters: this.#names }).spawn({
      definition,
      input: { options: this.#options },
      ports: this.#hints.connect(() => raftPorts({ apply: () => {}, restore: () => {} })),
      observe: ({ name, after }) => this.#observe(name, after),
    });
    sim.after(SETTLE_MICROS, () => this.#sendFalseHints(FALSE_HINTS));
  }

  run(): ScenarioRun {
    return {
      faults: { actors: this.#names, network: this.#names, classes: [] },
      heal: () => {
        this.#isOver = true;
      },
      livenessMicros: 4 * SETTLE_MICROS,
      isDone: () => this.#isDone,
    };
  }

  #observe(name: string, snapshot: RaftSnapshot): void {
    const { sim } = this.#world;
    const { context } = snapshot;
    const before = this.#hints.latest;
    this.#hints.observe(name, snapshot);
    // Record the lease here, because the leader drops it when it learns of a new term.
    if (context.leader !== null && before?.name === name) this.#leaseEnd = leaseEnd(context) ?? 0;
    if (before === undefined || before !== this.#healthy || before === this.#hints.latest) return;
    if (sim.actor(before.name).clock.now() < this.#leaseEnd) {
      sim.violate('raft.S29', `${name} was elected while ${before.name} still held its lease`);
    } else {
      sim.violate(
        'raft.L2',
        `${name} deposed ${before.name}, the healthy leader of term ${before.term}, after a hint`,
      );
    }
  }

  #sendFalseHints(left: number): void {
    const { sim, random } = this.#world;
    const leader = this.#hints.latest;
    if (leader === undefined) {
      sim.violate('raft.L1', `no leader was elected within ${SETTLE_MICROS / MILLI} ms`);
      return;
    }
    this.#healthy = leader;
    if (left > 0) {
      this.#hints.sendRandom(HINT_SPREAD_MICROS, (nodes) => this.#harmless(nodes, leader));
      // A heartbeat ends each follower's suspicion before the next hint.
      const gapMicros = this.#options.leaseReads ? 0 : TIMINGS.heartbeatMicros + 10 * MILLI;
      sim.after(gapMicros + random.uniform(0, 200 * MILLI), () => this.#sendFalseHints(left - 1));
    } else sim.after(TIMINGS.heartbeatMicros, () => this.#proposeAndKill(leader));
  }

  /** The first follower in line does not wait for the answer to its probe. The others do. */
  #harmless(nodes: readonly string[], leader: Tenure): readonly string[] {
    const names = this.#names;
    const followers = nodes.filter((name) => name !== leader.name);
    if (this.#options.leaseReads || followers.length <= names.length / 2) return nodes;
    const first = names[(names.indexOf(leader.name) + 1) % names.length];
    return nodes.filter((name) => name !== first);
  }

  /** Kills the leader while it replicates an entry, so that the followers' logs often differ. */
  #proposeAndKill(leader: Tenure): void {
    const { sim, random } = this.#world;
    // With fewer than three nodes, the others cannot elect a leader.
    if (this.#isOver || this.#names.length < 3) {
      this.#isDone = true;
      return;
    }
    const propose = () => {
      sim.kernel.choices.require('operation', 'client', `sends a command to ${leader.name}`);
      this.#client.send({ to: leader.name, kind: 'raftPropose', payload: Uint8Array.of(1) });
    };
    propose();
    sim.after(20 * MILLI, propose);
    sim.after(random.uniform(20 * MILLI, 27 * MILLI), () => this.#kill(leader));
  }

  #kill(leader: Tenure): void {
    const { sim, random } = this.#world;
    this.#healthy = undefined;
    sim.kernel.choices.require('fault', leader.name, 'loses power');
    sim.kill(leader.name);
    const isCertain = random.bernoulli(1, 2);
    // The gateway repeats its hint, because a message still in flight cancels an uncertain one.
    const send = () => {
      this.#hints.send(this.#names, { term: leader.term, isCertain }, HINT_SPREAD_MICROS);
    };
    send();
    if (!isCertain) sim.after(HINT_SPREAD_MICROS, send);
    // An uncertain hint must let the lease expire first.
    const leaseMicros = this.#options.leaseReads && !isCertain ? TIMINGS.electionMinMicros : 0;
    sim.after(leaseMicros + FAILOVER_MICROS, () => {
      if (this.#hints.latest === leader) {
        const limit = `${(leaseMicros + FAILOVER_MICROS) / MILLI} ms`;
        sim.violate(
          'raft.L1',
          `no node replaced ${leader.name} within ${limit} of the hint that it had crashed`,
        );
      }
      sim.sometimes('raft: leader replaced after a hint');
      sim.restart(leader.name);
      sim.after(SETTLE_MICROS, () => this.#sendFalseHints(FALSE_HINTS));
    });
  }
}
