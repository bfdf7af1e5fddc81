/**
 * The faults of `raft-old-disk` in which servers move. A node that moves may bring an old copy of
 * its disk, and nothing else protects the group: any node may crash or be cut off at the same time.
 */
import { decodeStatus, encodeAdminRequest, type Status } from '../../../../actors/raft/clients.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import { isOutdated, surveyOf } from '../../../../machines/raft/lost-entries.js';
import type { DiskCopy } from '../../sim/disk.js';
import type { World } from '../../sim/scenario.js';
import type { RaftChecker } from './checker.js';

const MILLI = 1000;
const SURVEY_MICROS = 50 * MILLI;

export const MOVE_BUGS = {
  'moved-copy-votes': {
    what: 'a server that has moved with an old copy of its disk votes at once',
    caughtBy: ['S4', 'S5', 'S8', 'S28'],
  },
  'survey-of-majority': {
    what: 'a server that has moved votes once it has surveyed a majority that includes itself',
    caughtBy: ['S4', 'S5', 'S8', 'S28'],
  },
} as const;

export class MovedCopies {
  /** Each node's `RaftSpawnInput.mayBeOutdated`. */
  readonly flags: ReadonlyMap<string, number[]>;
  readonly #world: World;
  readonly #nodes: readonly string[];
  readonly #checker: RaftChecker;
  /** The only node that ever uses an old copy. Two copies could hold no trace of an entry. */
  #copy: { readonly node: string; readonly disk: DiskCopy } | undefined;
  #isOver = false;

  constructor(world: World, nodes: readonly string[], checker: RaftChecker) {
    this.#checker = checker;
    this.#world = world;
    this.#nodes = nodes;
    this.flags = new Map(nodes.map((node) => [node, [0]]));
  }

  /** `deliver` passes an event to a running node. */
  start(deliver: (node: string, event: object) => void): void {
    for (const node of this.#nodes) this.#survey(node, deliver);
    if (this.#world.isCalm !== true) this.#planFault();
  }

  heal(): void {
    this.#isOver = true;
  }

  #planFault(): void {
    const { sim, random } = this.#world;
    sim.after(1 + random.exponential(400 * MILLI), () => {
      if (this.#isOver) return;
      const node = random.pick(this.#nodes);
      const fault = random.pick(['copy', 'copy', 'restore', 'restore', 'moveAll', 'isolate']);
      if (fault === 'copy') this.#copy ??= { node, disk: sim.disk(node).backUp() };
      else if (fault === 'restore') this.#restore();
      else if (fault === 'isolate') this.#isolate(node);
      else if (random.bernoulli(1, 4)) for (const each of this.#nodes) this.#move(each, undefined);
      this.#planFault();
    });
  }

  /** Moves the copied node, and cuts off the leader, whose log has the entries that it lacks. */
  #restore(): void {
    const { sim } = this.#world;
    if (this.#copy === undefined || [...this.flags.values()].some(([it]) => it === 1)) return;
    const { node, disk } = this.#copy;
    this.#copy = undefined;
    sim.sometimes('raft: an old copy moved');
    const leader = this.#nodes.find((it) => sim.state<RaftSnapshot>(it)?.context.leader != null);
    this.#move(node, disk);
    if (leader !== undefined && leader !== node) this.#isolate(leader);
  }

  #move(node: string, disk: DiskCopy | undefined): void {
    const { sim } = this.#world;
    sim.kill(node);
    if (disk !== undefined) this.#checker.putBack(node, disk);
    if (!this.#world.hasBug('moved-copy-votes')) this.flags.get(node)?.fill(1);
    sim.restart(node);
  }

  #isolate(node: string): void {
    const { network } = this.#world.sim;
    network.heal();
    for (const other of this.#nodes.filter((it) => it !== node)) {
      for (const own of [node, `main-${node}`]) network.cut(own, other);
      for (const theirs of [other, `main-${other}`]) network.cut(theirs, node);
    }
    this.#world.sim.after(this.#world.random.uniform(0, 2000 * MILLI), () => network.heal());
  }

  /** Does the work of `src/store/topology/moved-replicas.ts` for one node. */
  #survey(node: string, deliver: (node: string, event: object) => void): void {
    const { sim } = this.#world;
    const flag = this.flags.get(node) as number[];
    const payload = encodeAdminRequest({ type: 'status' });
    let [statuses, correlation, incarnation] = [[] as Status[], 0, 0];
    const endpoint = sim.endpoint(`main-${node}`, (input) => {
      const isCurrent = input.type === 'message' && input.envelope.correlation > correlation - 3;
      if (!isCurrent || incarnation !== sim.actor(node).incarnation) return;
      statuses.push(decodeStatus(input.envelope.payload));
      const survey = surveyOf(this.#withBug(node, statuses), this.#nodes);
      if (!('missing' in survey)) deliver(node, { type: 'votersSurveyed', ...survey });
    });
    const poll = (): void => {
      const context = sim.state<RaftSnapshot>(node)?.context;
      if (context !== undefined && !isOutdated(context)) flag.fill(0);
      [statuses, incarnation] = [[], flag[0] === 1 ? sim.actor(node).incarnation : 0];
      for (const to of flag[0] === 1 ? this.#nodes : []) {
        const request = {
          kind: 'raftAdmin',
          rpc: 'request',
          timeoutMicros: SURVEY_MICROS,
        } as const;
        endpoint.send({ ...request, to, payload, correlation: ++correlation });
      }
      sim.after(SURVEY_MICROS, poll);
    };
    poll();
  }

  #withBug(node: string, statuses: readonly Status[]): readonly Status[] {
    const own = statuses.find(({ id }) => id === node);
    if (!this.#world.hasBug('survey-of-majority') || !own || statuses.length < 2) return statuses;
    return [...statuses, ...this.#nodes.map((id) => ({ ...own, id }))];
  }
}
