/**
 * Scenario `raft-old-disk`: again and again, a follower of a group of three is restored from an old
 * copy of its disk, on a network that drops, duplicates and reorders messages. The follower must
 * catch up without a new election, and once the leader has notified it, it must not help to elect a
 * node that lacks committed entries.
 *
 * Before that notice nothing can protect the entries, so the follower is cut off from the third
 * node until then.
 *
 * In half of the seeds the copy runs at a new address instead, which is safe (`moved-copies.ts`).
 */
import { encode } from '../../../../actors/codec/positional.js';
import {
  defineRaftActor,
  type RaftService,
  raftPorts,
} from '../../../../actors/raft/raft-actor.js';
import { createRaftMachine } from '../../../../machines/raft/machine.js';
import { DEFAULT_OPTIONS, type RaftContext } from '../../../../machines/raft/state.js';
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import type { DiskCopy } from '../../sim/disk.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import type { SimPortContext } from '../../sim/sim-ports.js';
import { injectedBugs } from '../injected-bugs.js';
import { changeLeader, type RaftBugs, right } from './bugs/raft-bug.js';
import { CheckedGroup } from './checked-group.js';
import type { RaftChecker } from './checker.js';
import { MOVE_BUGS, MovedCopies } from './moved-copies.js';
import { stateIn } from './service.js';
import { foldEntry } from './state-hash.js';
import type { Step } from './targeted-faults.js';

const MILLI = 1000;
const NODES = ['n1', 'n2', 'n3'] as const;
const POLL_MICROS = 20 * MILLI;
const CATCH_UP_MICROS = 10_000 * MILLI;

const MOVE_FAULTS = ['timers', 'crash', 'pause', 'partition'] as const;

const BUGS: RaftBugs = {
  'lost-entries-ignored': {
    what: 'the leader treats every rejection of an acknowledged entry as a delayed one',
    caughtBy: ['L4', 'S5'],
    reducers: {
      countAppendResult: (context, event) => {
        const unaware = changeLeader(context, ({ progress }) => ({
          progress: progress.map(([id, it]) => [id, { ...it, matchRound: event.round }] as const),
        }));
        return right.countAppendResult(event.isSuccess ? context : unaware, event);
      },
    },
  },
  'votes-without-lost-entries': {
    what: 'a follower that has lost entries votes based on its shortened log',
    caughtBy: ['S4', 'S5'],
    reducers: {
      acceptAppend: (context, { lostIndex: _, ...event }) => right.acceptAppend(context, event),
    },
  },
};

export const raftWithOldDisk: Scenario = {
  name: 'raft-old-disk',
  description: 'Raft with a follower that is restored from an old copy of its disk.',
  defaultNodes: NODES.length,
  ...injectedBugs({ ...BUGS, ...MOVE_BUGS }),
  network: {
    hopMicros: MILLI,
    link: {
      ...PLAIN_LINK,
      dropPpm: 10_000,
      duplicatePpm: 50_000,
      duplicateSpreadMicros: 500 * MILLI,
      delay: { kind: 'uniform', minMicros: 0, maxMicros: 5 * MILLI },
      reorder: true,
    },
  },
  start: (world) => new OldDiskRun(world).run(),
};

/** One restore of one follower. */
interface Episode {
  readonly leader: string;
  readonly term: number;
  readonly victim: string;
  readonly third: string;
  readonly copy: DiskCopy;
  /** The third node misses the latest entries, and the leader dies right after its notice. */
  readonly killsLeader: boolean;
}

class OldDiskRun {
  readonly #world: World;
  readonly #checker: RaftChecker;
  readonly #moves: MovedCopies | undefined;
  #awaitsNotice: Episode | undefined;
  #isOver = false;

  constructor(world: World) {
    this.#world = world;
    const { sim, random } = world;
    const bug = Object.entries(BUGS).find(([name]) => world.hasBug(name))?.[1];
    const definition = defineRaftActor(createRaftMachine({ ...right, ...bug?.reducers }));
    // Small messages, so that the follower needs many of them to catch up.
    const options = { ...DEFAULT_OPTIONS, appendBytesMax: 64 };
    const group = new CheckedGroup(sim, { voters: NODES, stateIn });
    this.#checker = group.checker;
    const snapshotEvery = random.pick([20, 200, Number.POSITIVE_INFINITY] as const);
    const hasMoves =
      Object.keys(MOVE_BUGS).some((name) => world.hasBug(name)) ||
      (bug === undefined && sim.stream('moves').bernoulli(1, 2));
    this.#moves = hasMoves ? new MovedCopies(world, NODES, group.checker) : undefined;
    const contexts = new Map<string, SimPortContext>();
    for (const name of NODES) {
      const ports = (context: SimPortContext) => {
        contexts.set(name, context);
        return raftPorts(hashingService(context, snapshotEvery));
      };
      const input = { options, mayBeOutdated: this.#moves?.flags.get(name) ?? [0] };
      group.spawn({ definition, input, ports, observe: (step) => this.#observe(step) }, [name]);
    }
    this.#moves?.start((node, event) => contexts.get(node)?.complete('survey', event));
    if (world.isCalm !== true && !hasMoves) this.#backUp();
    this.#propose();
  }

  run(): ScenarioRun {
    return {
      faults: { actors: NODES, network: NODES, classes: this.#moves ? MOVE_FAULTS : ['timers'] },
      heal: () => {
        this.#moves?.heal();
        this.#isOver = true;
      },
      livenessMicros: CATCH_UP_MICROS,
      isDone: () => NODES.every((it) => this.#contextOf(it)?.commitIndex === this.#committed),
      describe: () => `L4: not every node has applied ${this.#committed} entries`,
    };
  }

  get #committed(): number {
    return this.#checker.committed;
  }

  #contextOf(name: string): RaftContext | undefined {
    return this.#checker.contextOf(name);
  }

  #propose(): void {
    const { sim } = this.#world;
    const client = sim.endpoint('client', () => {});
    let correlation = 0;
    const next = (): void => {
      if (this.#isOver) return;
      for (const to of NODES.filter((it) => this.#contextOf(it)?.leader != null)) {
        const payload = encode(`command number ${++correlation}`);
        sim.kernel.choices.require('operation', client.name, `sends a command to ${to}`);
        client.send({ to, kind: 'raftPropose', rpc: 'request', correlation, payload });
      }
      sim.after(POLL_MICROS, next);
    };
    next();
  }

  #later(micros: number, step: () => void): void {
    this.#world.sim.after(micros, () => {
      if (!this.#isOver) step();
    });
  }

  /** Starts an episode as soon as all nodes follow one leader. */
  #backUp(): void {
    const { sim, random } = this.#world;
    const leader = this.#contextOf(NODES[0])?.leaderId;
    if (leader == null || NODES.some((it) => this.#contextOf(it)?.leaderId !== leader)) {
      this.#later(POLL_MICROS, () => this.#backUp());
      return;
    }
    const [victim = '', third = ''] = random.shuffle(NODES.filter((it) => it !== leader));
    const term = this.#contextOf(leader)?.currentTerm ?? 0;
    const killsLeader = random.bernoulli(1, 2);
    const episode = { leader, term, victim, third, killsLeader, copy: sim.disk(victim).backUp() };
    if (killsLeader) this.#cut(third, [leader, victim]);
    this.#later(random.uniform(100, 1000) * MILLI, () => this.#restore(episode));
  }

  #restore(episode: Episode): void {
    const { sim, random } = this.#world;
    const { term, victim, third, copy, killsLeader } = episode;
    if (NODES.every((it) => this.#contextOf(it)?.currentTerm === term)) {
      sim.sometimes('raft: old disk restored');
      this.#cut(victim, [third]);
      sim.kernel.choices.require('fault', victim, 'gets an old copy of its disk');
      sim.kill(victim);
      this.#checker.putBack(victim, copy);
      this.#later(random.uniform(0, 80) * MILLI, () => sim.restart(victim));
      if (killsLeader) this.#awaitsNotice = episode;
    }
    this.#awaitCatchUp(episode, this.#committed, sim.now + CATCH_UP_MICROS);
  }

  #observe({ name, event }: Step): void {
    const episode = this.#awaitsNotice;
    if (episode?.victim !== name || event.type !== 'appendEntries') return;
    if (event.lostIndex === undefined) return;
    this.#awaitsNotice = undefined;
    const { sim } = this.#world;
    this.#later(0, () => {
      sim.sometimes('raft: leader killed while an old disk catches up');
      sim.kernel.choices.require('fault', episode.leader, 'loses power');
      sim.kill(episode.leader);
      sim.network.heal();
      this.#later(1000 * MILLI, () => sim.restart(episode.leader));
    });
  }

  #awaitCatchUp(episode: Episode, index: number, deadline: number): void {
    const { sim } = this.#world;
    const reached = this.#contextOf(episode.victim)?.commitIndex ?? 0;
    if (reached > index && NODES.every((it) => sim.actor(it).isAlive)) {
      this.#awaitsNotice = undefined;
      sim.network.heal();
      this.#later(500 * MILLI, () => this.#backUp());
    } else if (sim.now > deadline) {
      sim.violate(
        'raft.L4',
        `${episode.victim} stalled at entry ${reached} on its old disk, but ${index} are committed`,
      );
    } else this.#later(POLL_MICROS, () => this.#awaitCatchUp(episode, index, deadline));
  }

  #cut(name: string, others: readonly string[]): void {
    const { network } = this.#world.sim;
    for (const other of others) {
      network.cut(name, other);
      network.cut(other, name);
    }
  }
}

/** A state machine whose state is the checker's hash of the applied entries. */
function hashingService({ complete }: SimPortContext, snapshotEvery: number): RaftService {
  let state = 0;
  return {
    apply: (index, _term, command) => {
      state = foldEntry(state, index, command);
      if (index % snapshotEvery !== 0) return;
      complete('service', { type: 'snapshotTaken', index, bytes: encode([state]) });
    },
    restore: (_index, _term, bytes) => {
      state = stateIn(bytes);
    },
  };
}
