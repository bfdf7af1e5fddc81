/**
 * Scenario `raft-bad-files`: the files of running nodes go bad, often on all nodes at once. Each
 * node must save its state again, and restart with its term, its vote and all its entries. A node
 * stays down only if it cannot read data that it no longer has in memory.
 *
 * In half of the seeds, each node shares a journal with another log, and the journal goes bad too.
 */
import { encode } from '../../../../actors/codec/positional.js';
import { raftActor } from '../../../../actors/raft/raft-actor.js';
import { DEFAULT_OPTIONS, type RaftContext } from '../../../../machines/raft/state.js';
import { SimDisk } from '../../sim/disk.js';
import { LATENT_FAULTS, VISIBLE_FAULTS } from '../../sim/file-faults.js';
import type { Scenario, ScenarioRun, World } from '../../sim/scenario.js';
import { SharedThread } from '../../sim/shared-thread.js';
import { injectedBugs } from '../injected-bugs.js';
import { CheckedGroup } from './checked-group.js';
import type { RaftChecker } from './checker.js';
import { hashService, stateIn } from './service.js';

const MILLI = 1000;
const NODES = ['n1', 'n2', 'n3'] as const;
const STEP_MICROS = 10 * MILLI;
/** The mean number of steps between two faults. */
const STEPS_PER_FAULT = 40;

const BUGS = {
  'repair-forgets-vote': {
    what: 'a node saves its state again without its vote',
    caughtBy: ['S8'],
    change: (): Partial<RaftContext> => ({ votedFor: null }),
  },
  'repair-drops-entries': {
    what: 'a node saves its applied state again, without the entries after it',
    caughtBy: ['S13'],
    change: (): Partial<RaftContext> => ({ durableIndex: 0, unsynced: [] }),
  },
} as const;

export const raftWithBadFiles: Scenario = {
  name: 'raft-bad-files',
  description: 'Raft with files that are deleted, truncated or corrupted while their node runs.',
  defaultNodes: NODES.length,
  hasSmallLimits: true,
  ...injectedBugs(BUGS),
  start: (world) => new BadFilesRun(world).run(),
};

class BadFilesRun {
  readonly #world: World;
  readonly #checker: RaftChecker;
  readonly #threads = new Map<string, SharedThread>();
  /** The nodes with a fault that no check can find. A restart would find it too late. */
  readonly #latent = new Map<string, number>();
  #isOver = false;

  constructor(world: World) {
    this.#world = world;
    const { sim, random } = world;
    const group = new CheckedGroup(sim, { voters: NODES, stateIn });
    this.#checker = group.checker;
    const ports = hashService(group.checker, {
      snapshotEvery: random.pick([0, 15, 60]),
      snapshotBytes: random.pick([100, 20_000]),
      pieceBytes: 8000,
      isPaced: random.bernoulli(1, 2),
      hidesState: random.bernoulli(1, 4),
    });
    const node = { definition: definitionFor(world), input: { options: DEFAULT_OPTIONS }, ports };
    const hasJournals = random.bernoulli(1, 2);
    for (const name of NODES) {
      const thread = hasJournals ? this.#startThread(name) : undefined;
      group.spawn({ ...node, thread, repairsFiles: true }, [name]);
    }
    const client = sim.endpoint('client', () => {});
    let correlation = 0;
    const step = (): void => {
      for (const name of NODES) this.#supervise(name);
      for (const to of NODES.filter((it) => !this.#isOver && this.#leads(it))) {
        const payload = encode(`command number ${++correlation}`);
        sim.kernel.choices.require('operation', client.name, `sends a command to ${to}`);
        client.send({ to, kind: 'raftPropose', rpc: 'request', correlation, payload });
      }
      const isCalm = this.#isOver || world.isCalm === true;
      if (!isCalm && random.bernoulli(1, STEPS_PER_FAULT)) this.#injectFault();
      sim.after(random.exponential(STEP_MICROS), step);
    };
    step();
  }

  run(): ScenarioRun {
    const { sim } = this.#world;
    const isCurrent = (name: string): boolean =>
      this.#checker.contextOf(name)?.commitIndex === this.#checker.committed;
    return {
      faults: { actors: NODES, network: NODES, classes: ['network', 'partition', 'pause'] },
      heal: () => {
        this.#isOver = true;
      },
      livenessMicros: 10_000 * MILLI,
      isDone: () => {
        const left = NODES.filter((name) => !sim.actor(name).isRefused);
        return left.length < 2 || left.every(isCurrent);
      },
      describe: () => `L4: not every node has applied ${this.#checker.committed} entries`,
    };
  }

  #leads(name: string): boolean {
    return this.#checker.contextOf(name)?.leader != null;
  }

  /** A thread starts a journal when a second log opens. */
  #startThread(name: string): SharedThread {
    const { kernel } = this.#world.sim;
    const options = { checkpointMicros: 200 * MILLI, checksFiles: true };
    const thread = new SharedThread(`thread of ${name}`, kernel, options);
    new SimDisk(`other log of ${name}`, kernel, { thread }).open({ synced() {}, failed() {} });
    this.#threads.set(name, thread);
    return thread;
  }

  #supervise(name: string): void {
    const { sim, random } = this.#world;
    const actor = sim.actor(name);
    if (!actor.isAlive && !actor.isRefused && random.bernoulli(1, 4)) actor.start();
  }

  #injectFault(): void {
    const { sim, random } = this.#world;
    const victims = random.bernoulli(1, 3) ? NODES : [random.pick(NODES)];
    const what = random.pick(['log', 'log', 'snapshot', 'identity', 'journal', 'restart'] as const);
    const faults = what === 'log' || what === 'snapshot' ? LATENT_FAULTS : [];
    const fault = random.pick([...VISIBLE_FAULTS, ...faults]);
    for (const name of victims.filter((it) => sim.actor(it).isAlive)) {
      const actor = sim.actor(name);
      const text = what === 'restart' ? 'restarts' : `has a ${what} file that is ${fault}`;
      if (!sim.allowsFault('bad-file', name, text)) continue;
      if (what === 'restart') this.#restart(name);
      else if (what === 'journal') this.#threads.get(name)?.corruptJournal(fault);
      else {
        actor.disk.corrupt(what, fault);
        if (LATENT_FAULTS.some((it) => it === fault)) this.#latent.set(name, actor.incarnation);
      }
    }
  }

  /** A kill loses a node whose files are corrupt, but a clean stop must not. */
  #restart(name: string): void {
    const actor = this.#world.sim.actor(name);
    if (this.#latent.get(name) === actor.incarnation) return;
    if (actor.disk.isCorrupt) actor.stop();
    else actor.kill(this.#threads.has(name) ? 'process' : 'power');
  }
}

function definitionFor(world: World): typeof raftActor {
  const bug = Object.entries(BUGS).find(([name]) => world.hasBug(name))?.[1];
  return {
    ...raftActor,
    save: ({ state, writtenToken }, ports, files) => {
      const context = { ...state.context, ...bug?.change() };
      raftActor.save?.({ state: { ...state, context }, writtenToken }, ports, files);
    },
  };
}
