/**
 * Scenario `raft-silence`: the detection of a silent leader, with the default options of a cluster.
 * No host sends a failure hint. A run has four steps:
 *
 * 1. On a fast network, a leader freezes or is cut off while its group is busy, idle or asleep. The
 *    followers must replace it long before their election timeout (L21). That also holds just after
 *    they have replaced a leader that only paused.
 * 2. The leader pauses for longer and longer, or the network becomes slow and lossy. The followers
 *    must learn that, and keep the leader (L2).
 * 3. The leader freezes. Whatever they have learned, the followers must replace it (L1).
 * 4. Nodes, disks or links have hiccups, and then the leader freezes. Failover must be as quick as
 *    without the detector (L32), and quick again once the hiccups are 15 s old (L31).
 *
 * Other scenarios run the detector under all other faults (`withSilenceDetector`).
 */
import { defineRaftActor, raftPorts } from '../../../../actors/raft/raft-actor.js';
import { NO_DELAYS } from '../../../../machines/raft/answer-delays.js';
import { createRaftMachine } from '../../../../machines/raft/machine.js';
import {
  changeContext,
  DEFAULT_OPTIONS,
  type RaftOptions,
} from '../../../../machines/raft/state.js';
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import type { Endpoint } from '../../sim/simulation.js';
import { injectedBugs } from '../injected-bugs.js';
import { type RaftBugs, right } from './bugs/raft-bug.js';
import { CheckedGroup } from './checked-group.js';
import { TIMINGS } from './failover.js';
import { runHiccup } from './hiccups.js';
import { runSteps, type Steps } from './steps.js';
import type { Step } from './targeted-faults.js';
import { millis } from './watched.js';

const MILLI = 1000;
const SECOND = 1_000_000;
/** The defaults of a store on several servers. A test compares the two. */
export const CLUSTER_OPTIONS: RaftOptions = {
  ...DEFAULT_OPTIONS,
  ...TIMINGS,
  reserveMicros: 20 * MILLI,
  silenceMicros: 64 * MILLI,
  sleepMicros: SECOND,
};
const WRITE_INTERVAL_MICROS = 10 * MILLI;
/** For each state of the group: how long it has had no request, and how soon it must fail over. */
const ACTIVITIES = [
  { name: 'busy', idleMicros: 0, failoverMicros: 150 * MILLI },
  { name: 'idle', idleMicros: CLUSTER_OPTIONS.sleepMicros / 2, failoverMicros: 250 * MILLI },
  { name: 'sleeping', idleMicros: 2 * CLUSTER_OPTIONS.sleepMicros, failoverMicros: 150 * MILLI },
] as const;
/** Without learning, the followers would replace the leader during the third pause. */
const PAUSES_MILLIS = [45, 52, 65, 100, 140, 200, 280];
const LATENCIES_MILLIS = [10, 20, 35, 50, 50, 50];

/** Failover takes at most `FORGOTTEN.failoverMicros` when the last hiccup is this old. */
const FORGOTTEN = { afterMicros: 15 * SECOND, failoverMicros: 250 * MILLI };
/** The time for the messages and syncs of an election. */
const ELECTION_MICROS = 30 * MILLI;

const BUGS: RaftBugs = {
  'silence-ignored': {
    what: 'a follower waits for its election timeout although its probe got no answer',
    caughtBy: ['L21'],
    reducers: { suspectLeader: (context) => [context, []] },
  },
  'fixed-silence-threshold': {
    what: "a follower does not learn that its leader's answers have become slow",
    caughtBy: ['L2'],
    reducers: {
      learnDelay: (context, event) => {
        const [next, effects] = right.learnDelay(context, event);
        const delays = { ...NO_DELAYS, samples: next.silence.delays.samples };
        return [changeContext(next, { silence: { ...next.silence, delays } }), effects];
      },
    },
  },
  'pause-counts-for-successor': {
    what: "a follower waits longer for its leader because of the previous leader's pause",
    caughtBy: ['L21'],
    reducers: {
      learnDelay: (context, event) => {
        const asLeader = changeContext(context, { leaderId: context.silence.probed });
        const [next, effects] = right.learnDelay(asLeader, event);
        return [changeContext(next, { leaderId: context.leaderId }), effects];
      },
    },
  },
  'delay-never-forgotten': {
    what: 'a learned delay fades only with new samples, which an idle group does not take',
    caughtBy: ['L31'],
    reducers: {
      learnDelay: (context, event) => {
        const [next, effects] = right.learnDelay(context, event);
        const longest = { ...next.silence.delays.longest, at: Number.MAX_SAFE_INTEGER };
        const delays = { ...next.silence.delays, longest };
        return [changeContext(next, { silence: { ...next.silence, delays } }), effects];
      },
    },
  },
  'slow-disk-delays-suspicion': {
    what: "a follower does not suspect its leader after one slow sync of the follower's own disk",
    caughtBy: ['L31', 'L21'],
    reducers: {
      suspectLeader: (context, event) => {
        return context.slowDisk === null ? right.suspectLeader(context, event) : [context, []];
      },
    },
  },
  'refused-pre-vote-waits': {
    what: 'a follower waits for a whole election timeout after its early pre-vote was refused',
    caughtBy: ['L32'],
    reducers: {
      suspectLeader: (context, event) => {
        const [next, effects] = right.suspectLeader(context, event);
        return [changeContext(next, { leaderLoss: null }), effects];
      },
      repeatPreVote: (context) => [context, []],
    },
  },
};

export const raftSilence: Scenario = {
  name: 'raft-silence',
  description: 'Raft with leaders that freeze, are cut off, or are only slow.',
  defaultNodes: 3,
  drawNodes: (random) => random.pick([3, 5] as const),
  ...injectedBugs(BUGS),
  network: { hopMicros: MILLI / 2, link: PLAIN_LINK },
  start: (world) => new SilenceRun(world).run(),
};

/** Turns the detector on in half of the seeds. */
export function withSilenceDetector<P extends { readonly options: RaftOptions }>(
  plan: P,
  { sim }: World,
): P {
  if (sim.stream('plan.silence').bernoulli(1, 2)) return plan;
  const silenceMicros = Math.ceil(0.8 * plan.options.heartbeatMicros);
  return { ...plan, options: { ...plan.options, silenceMicros } };
}

class SilenceRun {
  readonly #world: World;
  readonly #names: readonly string[];
  readonly #client: Endpoint;
  /** The winner of the latest election. */
  #leader = { name: 'n1', term: 0 };
  /** The leader that each node knows. */
  readonly #leaders = new Map<string, string | null>();
  #isWriting = true;
  #isDone = false;

  constructor(world: World) {
    const { sim } = world;
    this.#world = world;
    this.#names = Array.from({ length: world.nodes }, (_, i) => `n${i + 1}`);
    this.#client = sim.endpoint('client', () => {});
    const bug = Object.entries(BUGS).find(([name]) => world.hasBug(name))?.[1];
    const definition = defineRaftActor(createRaftMachine({ ...right, ...bug?.reducers }));
    const input = { options: CLUSTER_OPTIONS, beginTogether: true };
    const ports = () => raftPorts({ apply: () => {}, restore: () => {} });
    const observe = ({ after }: Step): void => {
      const { leader, id: name, currentTerm: term, leaderId } = after.context;
      this.#leaders.set(name, leaderId);
      if (leader !== null && term > this.#leader.term) this.#leader = { name, term };
    };
    new CheckedGroup(sim, { voters: this.#names }).spawn({ definition, input, ports, observe });
    runSteps(sim, this.#write());
    runSteps(sim, this.#script());
  }

  run(): ScenarioRun {
    return {
      faults: { actors: this.#names, network: this.#names, classes: [] },
      livenessMicros: 180 * SECOND,
      isDone: () => this.#isDone,
    };
  }

  *#write(): Steps {
    while (!this.#isDone) {
      yield WRITE_INTERVAL_MICROS;
      const to = this.#leader.name;
      if (this.#isWriting)
        this.#client.send({ to, kind: 'raftPropose', payload: Uint8Array.of(1) });
    }
  }

  *#script(): Steps {
    const { random, durationMicros } = this.#world;
    // The end of the fault phase heals the network and resumes all nodes, so the script follows it.
    this.#isWriting = false;
    yield durationMicros;
    // With fewer than three nodes, the others cannot elect a leader.
    if (this.#names.length >= 3) {
      for (const activity of ACTIVITIES) yield* this.#failOverQuickly(activity);
      yield* this.#failOverAfterPause();
      yield* this.#warmUp();
      yield* random.bernoulli(1, 2) ? this.#pauseLeader() : this.#slowNetwork();
      yield* this.#silenceLeader('L1', 3 * CLUSTER_OPTIONS.electionMaxMicros);
      this.#world.sim.network.setAll(PLAIN_LINK);
      yield* this.#failOverAfterHiccups();
    }
    this.#isDone = true;
  }

  *#warmUp(): Steps {
    this.#isWriting = true;
    yield this.#world.random.uniform(2 * SECOND, 3 * SECOND);
  }

  *#failOverQuickly({ name, idleMicros, failoverMicros }: (typeof ACTIVITIES)[number]): Steps {
    yield* this.#warmUp();
    yield* this.#idle(idleMicros);
    yield* this.#silenceLeader('L21', failoverMicros);
    this.#world.sim.sometimes(`raft: silent leader replaced while ${name}`);
  }

  /** The first leader returns early enough for the followers to learn its delay. */
  *#failOverAfterPause(): Steps {
    const { sim } = this.#world;
    const { failoverMicros } = ACTIVITIES[0];
    yield* this.#warmUp();
    const { name } = this.#leader;
    sim.kernel.choices.require('fault', name, 'pauses');
    sim.pause(name);
    yield 2 * failoverMicros;
    sim.resume(name);
    yield SECOND;
    yield* this.#silenceLeader('L21', failoverMicros);
    // The next steps begin with followers that remember no pause.
    yield* this.#idle(FORGOTTEN.afterMicros);
  }

  *#failOverAfterHiccups(): Steps {
    const { sim, random } = this.#world;
    const { electionMinMicros: min, electionMaxMicros: max } = CLUSTER_OPTIONS;
    const firstSlotMicros = Math.floor((max - min) / (this.#names.length - 1) / 4);
    yield* this.#hiccups('busy');
    yield* this.#silenceLeader('L32', min + firstSlotMicros + ELECTION_MICROS);
    // An idle group takes no samples, so only the clock can end what the followers have learned.
    const activity = random.bernoulli(3, 4) ? 'idle' : 'busy';
    yield* this.#hiccups(activity);
    if (activity === 'idle') yield* this.#idle(FORGOTTEN.afterMicros);
    else yield FORGOTTEN.afterMicros;
    yield* this.#silenceLeader('L31', FORGOTTEN.failoverMicros);
    sim.sometimes('raft: silent leader replaced after hiccups');
  }

  /**
   * Runs a few hiccups, and waits until every node follows the current leader again. An `idle`
   * group gets its last writes at the start of the last hiccup.
   */
  *#hiccups(afterwards: 'busy' | 'idle'): Steps {
    const { sim, random } = this.#world;
    yield* this.#warmUp();
    for (let left = random.uniform(1, 3); left > 0; left--) {
      sim.after(2 * WRITE_INTERVAL_MICROS, () => {
        this.#isWriting = left > 1 || afterwards === 'busy';
      });
      yield* runHiccup(this.#world, { names: this.#names, leader: this.#leader.name });
      do yield CLUSTER_OPTIONS.heartbeatMicros / 2;
      while (!this.#names.every((name) => this.#leaders.get(name) === this.#leader.name));
    }
  }

  /** Stops the writes for some time. A client that finds the group asleep then asks each node. */
  *#idle(micros: number): Steps {
    this.#isWriting = false;
    yield micros;
    for (const to of micros > CLUSTER_OPTIONS.sleepMicros ? this.#names : []) {
      if (to === this.#leader.name) continue;
      this.#client.send({ to, kind: 'raftRead', payload: new Uint8Array() });
    }
  }

  *#silenceLeader(invariant: string, limitMicros: number): Steps {
    const { sim, random } = this.#world;
    const { name, term } = this.#leader;
    const fault = random.pick(['freezes', 'is cut off'] as const);
    sim.kernel.choices.require('fault', name, fault);
    if (fault === 'freezes') sim.pause(name);
    else sim.network.disconnect(name);
    yield limitMicros;
    if (this.#leader.term === term) {
      const detail = `no node replaced the silent leader ${name} within ${millis(limitMicros)}`;
      sim.violate(`raft.${invariant}`, detail);
    }
    // The followers would learn from a leader that returned sooner.
    yield CLUSTER_OPTIONS.electionMaxMicros;
    if (fault === 'freezes') sim.resume(name);
    else sim.network.connect(name);
  }

  *#pauseLeader(): Steps {
    const { sim } = this.#world;
    const { name } = this.#leader;
    for (const pauseMillis of PAUSES_MILLIS) {
      sim.kernel.choices.require('fault', name, `pauses for ${pauseMillis} ms`);
      sim.pause(name);
      sim.after(pauseMillis * MILLI, () => sim.resume(name));
      yield* this.#keepLeader(SECOND / 2, 'whose pauses had grown only gradually');
    }
  }

  *#slowNetwork(): Steps {
    const { sim } = this.#world;
    for (const latency of LATENCIES_MILLIS) {
      sim.kernel.choices.require('fault', '', `links have ${latency} ms of latency and 1% loss`);
      const range = { minMicros: 0.6 * MILLI * latency, maxMicros: 1.4 * MILLI * latency };
      sim.network.setAll({ ...PLAIN_LINK, dropPpm: 10_000, delay: { kind: 'uniform', ...range } });
      yield* this.#keepLeader(SECOND, 'although only the network was slow');
    }
  }

  *#keepLeader(micros: number, circumstance: string): Steps {
    const { name, term } = this.#leader;
    yield micros;
    if (this.#leader.term === term) return;
    this.#world.sim.violate('raft.L2', `${this.#leader.name} deposed ${name}, ${circumstance}`);
  }
}
