/**
 * Scenario `identity`: an operator makes ordinary mistakes with the data directories of a cluster,
 * while servers restart and are partitioned. Each server runs the real `PeerWatch` and the `store`
 * chart. Raft is left out: a server in the state `serving` serves while it reaches a majority.
 */

import { LISTEN_MS, PeerWatch, QUESTION_TIMEOUT_MS } from '../../store/identity/peer-watch.js';
import {
  conflictWith,
  type Whereabouts,
  whereaboutsAfterStart,
} from '../../store/identity/rules.js';
import { Lifecycle } from '../../store/replicas/lifecycle.js';
import type { Scenario, ScenarioRun, World } from '../sim/scenario.js';
import { injectedBugs } from './injected-bugs.js';
import { SimThread } from './sim-thread.js';

const MILLI = 1000;
const CHECK_MICROS = 100 * MILLI;
/** Two servers that can reach each other have exchanged reports after this long. */
const DETECTION_MICROS = (QUESTION_TIMEOUT_MS + 2 * LISTEN_MS) * MILLI;
const NAMES = ['a', 'b', 'c'];
const ORIGINAL = 'original';

export const identityScenario: Scenario = {
  name: 'identity',
  description: 'Data directories that are wiped, recovered, copied and moved by mistake.',
  defaultNodes: NAMES.length,
  ...injectedBugs({
    'conflict-ignored': {
      what: 'a server keeps serving although another cluster expects a member in its position',
      caughtBy: ['S90'],
    },
    'copy-dials-original': {
      what: 'a copy of a data directory contacts the addresses that the original had learned',
      caughtBy: ['S91'],
    },
    'unsaved-layout-is-old-copy': {
      what: 'a server that cannot store the newest layout takes itself for an old copy',
      caughtBy: ['L14'],
    },
    'any-caller-stops-server': {
      what: 'a server stops whenever a server of another cluster contacts it',
      caughtBy: ['L14'],
    },
  }),
  rareStates: ['identity: a conflict stopped a server', 'identity: a member was found'],
  start: (world) => new IdentityRun(world).run(),
};

interface Directory {
  /** Null in an empty or restored directory. */
  cluster: string | null;
  readonly restoredFrom: string | null;
  /** The other members, with the addresses in the layout. */
  members: readonly { readonly name: string; readonly place: string }[];
  whereabouts: Whereabouts | undefined;
  /** The layout's number. It is lower in a copy from before the cluster grew, or on a full disk. */
  layout?: number;
}

interface Server {
  readonly name: string;
  readonly place: string;
  readonly join: readonly string[];
  readonly directory: Directory;
  readonly loop: SimThread;
  readonly watch: PeerWatch;
  readonly lifecycle: Lifecycle;
}

type Mistake = 'wipe' | 'recover' | 'swap' | 'revert' | 'staging' | 'typo' | 'move' | 'fullDisk';

class IdentityRun {
  readonly #world: World;
  /** The running server at each address. Staging addresses start with `staging`. */
  readonly #servers = new Map<string, Server>();
  /** Since when each pair of servers has served two clusters although it could have known. */
  #splitSince = new Map<string, number>();
  #isolated: string | undefined;
  /** Set once a member's directory is gone, after which the cluster may need an operator. */
  #mayStop = false;
  #isHealed = false;
  #count = 0;
  /** The number of the newest layout of the original cluster's controller. */
  #layout = 1;

  constructor(world: World) {
    const { random } = world;
    this.#world = world;
    const hasFullList = random.bernoulli(1, 2);
    for (const name of NAMES) {
      const join = hasFullList ? NAMES : ['a'];
      const members = NAMES.filter((it) => it !== name).map((it) => ({ name: it, place: it }));
      const whereabouts = { place: name, join, addresses: {}, mayBeOutdated: false };
      this.#start(name, name, join, {
        cluster: ORIGINAL,
        restoredFrom: null,
        members,
        whereabouts,
        layout: 1,
      });
    }
    const all: Mistake[] = [
      'wipe',
      'recover',
      'swap',
      'revert',
      'staging',
      'typo',
      'move',
      'fullDisk',
    ];
    if (world.isCalm !== true) this.#planFault(all.filter(() => random.bernoulli(1, 2)));
    this.#check();
  }

  run(): ScenarioRun {
    const stopped = () => this.#members().find((it) => !this.#isServing(it));
    return {
      faults: { actors: [], network: [], servers: [], classes: [] },
      heal: () => {
        this.#isHealed = true;
        this.#isolated = undefined;
      },
      livenessMicros: 3 * DETECTION_MICROS,
      isDone: () => this.#mayStop || stopped() === undefined,
      describe: () => `L14: ${stopped()?.name} does not serve: ${stopped()?.watch.conflict}`,
    };
  }

  /** The servers in the positions of the original members. */
  #members(): readonly Server[] {
    return [...this.#servers.values()].filter(({ place }) => !/^staging|^other/.test(place));
  }

  #start(name: string, place: string, join: readonly string[], directory: Directory): void {
    const { sim, random } = this.#world;
    this.#stop(place);
    const stored = directory.whereabouts ?? { place, join, addresses: {}, mayBeOutdated: false };
    const next = whereaboutsAfterStart(stored, { place, join, isConfirmed: true });
    directory.whereabouts = this.#world.hasBug('copy-dials-original') ? stored : next;
    const loop = new SimThread(sim, { random, roundMicros: 100 });
    const lifecycle = new Lifecycle();
    const watch: PeerWatch = new PeerWatch({
      loop,
      join,
      addresses: directory.whereabouts.addresses,
      self: () => ({ ...directory, name, place, hasServed: lifecycle.hasServed }),
      ask: (address, question, done) => this.#ask(server, address, question, done),
      onConflict: (reason) => {
        sim.sometimes('identity: a conflict stopped a server');
        // Only a copy without members is really old.
        if (reason?.includes('old copy') && directory.members.length > 0) {
          sim.violate('identity.L14', `${name} has stopped for good: ${reason}`);
        }
        lifecycle.setConflict(reason);
      },
      rule: this.#rule(),
      connections: {
        isConnected: (member) => this.#isConnected(server, member),
        acceptsDisk: () => true,
        fetchLayoutNumber: (done) => done(this.#controllerLayout(server)),
        found: (member, address) => {
          sim.sometimes('identity: a member was found');
          const addresses = { ...directory.whereabouts?.addresses, [member.name]: address };
          directory.whereabouts = { ...next, addresses };
        },
      },
    });
    const server: Server = { name, place, join, directory, loop, watch, lifecycle };
    this.#servers.set(place, server);
    watch.wake(0);
    const bootstrapMs = directory.members.length === 0 ? LISTEN_MS : 0;
    loop.after(bootstrapMs, () => this.#boot(server));
  }

  /** Takes a server through its start. Only a server without a cluster waits for a conflict. */
  #boot(server: Server): void {
    const { loop, lifecycle, directory } = server;
    if (directory.cluster === null && lifecycle.state === 'inConflict') return;
    directory.cluster ??= `new${++this.#count}`;
    lifecycle.send({ type: 'opened' });
    const bootMs = this.#world.random.uniform(0, LISTEN_MS);
    loop.after(bootMs, () => lifecycle.send({ type: 'replicasBooted' }));
  }

  /** Stops the server at this address, if there is one. */
  #stop(place: string): void {
    const server = this.#servers.get(place);
    server?.lifecycle.send({ type: 'stopRequested' });
    server?.loop.die();
    server?.lifecycle.send({ type: 'threadsStopped' });
    this.#servers.delete(place);
  }

  /** The answer of a server's controller. A copy without members is its own controller. */
  #controllerLayout(server: Server): number | undefined {
    if (!this.#isServing(server)) return undefined;
    const { layout = 0, members } = server.directory;
    const isOwn = members.length === 0 || this.#world.hasBug('unsaved-layout-is-old-copy');
    return isOwn ? layout : this.#layout;
  }

  #rule(): typeof conflictWith {
    if (this.#world.hasBug('conflict-ignored')) return () => undefined;
    if (!this.#world.hasBug('any-caller-stops-server')) return conflictWith;
    return (own, { cluster }) => (cluster && cluster !== own.cluster ? 'it was asked' : undefined);
  }

  #canReach(from: Server, address: string): Server | undefined {
    const isCut = [from.place, address].includes(this.#isolated ?? '');
    return isCut ? undefined : this.#servers.get(address);
  }

  #ask(from: Server, address: string, question: object, done: (it?: never) => void): void {
    const { sim, random } = this.#world;
    if (from.place.startsWith('staging') && !address.startsWith('staging')) {
      sim.violate('identity.S91', `the copy at ${from.place} contacted ${address}`);
    }
    sim.after(random.uniform(0, 20 * MILLI), () => {
      const answer = this.#canReach(from, address)?.watch.answer({ ...question });
      const isRefused = !this.#servers.has(address);
      const delayMs = answer || isRefused ? random.uniform(0, 20) : QUESTION_TIMEOUT_MS;
      from.loop.after(delayMs, () => done(answer as never));
    });
  }

  /** The server that `from` dials for a member, if it can reach one there. */
  #dialled(from: Server, name: string): Server | undefined {
    const member = from.directory.members.find((it) => it.name === name);
    return this.#canReach(from, (member && from.watch.addressOf(member)) ?? '');
  }

  #isConnected(server: Server, name: string): boolean {
    const peer = this.#dialled(server, name);
    if (peer?.name !== name || this.#dialled(peer, server.name) !== server) return false;
    const isStopped = (server.watch.conflict ?? peer.watch.conflict) !== undefined;
    return !isStopped && peer.directory.cluster === server.directory.cluster;
  }

  #isServing(server: Server): boolean {
    return server.lifecycle.state === 'serving' && this.#hasMajority(server);
  }

  #hasMajority(server: Server): boolean {
    const { members } = server.directory;
    const connected = members.filter(({ name }) => this.#isConnected(server, name));
    return 2 * (1 + connected.length) > 1 + members.length;
  }

  #check(): void {
    const { sim } = this.#world;
    const serving = [...this.#servers.values()].filter((it) => this.#isServing(it));
    const split = new Map<string, number>();
    for (const server of this.#servers.values()) {
      server.watch.wake();
      const hasCaughtUp = server.lifecycle.state === 'catchingUp' && this.#hasMajority(server);
      if (hasCaughtUp) server.lifecycle.send({ type: 'caughtUp' });
    }
    for (const server of serving) {
      for (const other of serving.filter((it) => this.#isSplit(server, it))) {
        const [own, its] = [server, other].map((it) => `${it.place} of ${it.directory.cluster}`);
        const what = `${own} lists ${its} as a peer, but they serve as separate clusters`;
        const since = this.#splitSince.get(what) ?? sim.now;
        split.set(what, since);
        if (sim.now > since + DETECTION_MICROS) sim.violate('identity.S90', what);
      }
    }
    this.#splitSince = split;
    sim.after(CHECK_MICROS, () => this.#check());
  }

  #isSplit(server: Server, other: Server): boolean {
    const listsBoth = server.join.includes(other.place) && other.join.includes(server.place);
    const isNamed = listsBoth || this.#dialled(server, other.name) === other;
    const isReachable = this.#canReach(server, other.place) !== undefined;
    if (!isReachable) return false;
    if (server.directory.cluster !== other.directory.cluster) return isNamed;
    return this.#dialled(server, other.name) === other && other.directory.members.length === 0;
  }

  #planFault(mistakes: readonly Mistake[]): void {
    const { sim, random } = this.#world;
    sim.after(1 + random.exponential(2500 * MILLI), () => {
      if (this.#isHealed) return;
      const server = random.pick(this.#members());
      const { name, place, join, directory } = server;
      const fault = random.pick(['restart', 'isolate', 'heal', ...mistakes] as const);
      if (!sim.allowsFault('mistake', name, `undergoes '${fault}'`)) {
        this.#planFault(mistakes);
        return;
      }
      if (fault === 'restart') this.#start(name, place, join, directory);
      else if (fault === 'isolate' || fault === 'heal') {
        this.#isolated = fault === 'isolate' ? place : undefined;
      } else this.#make(fault, server);
      this.#planFault(mistakes);
    });
  }

  /** Adds a fourth server. The member with the full disk stores the new layout only later. */
  #growWhileFull(full: Directory): void {
    if (this.#mayStop || this.#layout > 1) return;
    const { sim, random } = this.#world;
    const layout = ++this.#layout;
    const join = this.#members().map(({ place }) => place);
    const added = { cluster: ORIGINAL, restoredFrom: null, members: [], whereabouts: undefined };
    const members = this.#members().map(({ name, place }) => ({ name, place }));
    const store = (directory: Directory): void => {
      const place = this.#members().find(({ name }) => name === 'd')?.place ?? 'd';
      directory.members = [...directory.members, { name: 'd', place }];
      directory.layout = layout;
    };
    for (const { directory } of this.#members()) if (directory !== full) store(directory);
    sim.after(random.uniform(1, DETECTION_MICROS), () => store(full));
    this.#start('d', 'd', join, { ...added, members, layout });
  }

  #make(mistake: Mistake, { name, place, join, directory }: Server): void {
    const empty = { cluster: null, restoredFrom: null, members: [], whereabouts: undefined };
    const restoredFrom = directory.cluster;
    const fresh = `${name}${++this.#count}`;
    this.#mayStop ||= ['wipe', 'recover', 'swap', 'revert'].includes(mistake);
    if (mistake === 'wipe') this.#start(name, place, [place], empty);
    else if (mistake === 'recover') this.#start(name, place, [place], { ...empty, restoredFrom });
    else if (mistake === 'swap') this.#start(name, place, join, { ...empty, cluster: fresh });
    else if (mistake === 'revert') this.#start(name, place, join, { ...empty, cluster: ORIGINAL });
    else if (mistake === 'fullDisk') this.#growWhileFull(directory);
    else if (mistake === 'typo') {
      // A cluster that was restored from this one lists one of its servers.
      this.#start(name, 'other', ['other', place], { ...empty, cluster: fresh, restoredFrom });
    } else if (mistake === 'staging') {
      const staging = NAMES.map((it) => `staging-${it}`);
      this.#start(name, `staging-${name}`, staging, { ...directory });
    } else {
      this.#stop(place);
      this.#start(name, fresh, [fresh, ...this.#members().map((it) => it.place)], directory);
    }
  }
}
