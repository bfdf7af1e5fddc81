/**
 * A simulated operator that replaces group members while shards move. Like the real admin, it
 * changes the group's membership first and then notifies the controller.
 */

import type { Client } from '../../../../actors/client/client.js';
import type { Input } from '../../../../actors/ports.js';
import { encodeAdminRequest } from '../../../../actors/raft/clients.js';
import { encodeChange } from '../../../../actors/shards/controller-commands.js';
import { isJoint } from '../../../../machines/raft/configuration.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import type { GroupId } from '../../../../machines/shards/configuration.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Endpoint, Simulation } from '../../sim/simulation.js';
import type { ShardsPlan } from './plan.js';

const MILLI = 1000;
const CHANGE_MICROS = 3000 * MILLI;
const PACE_MICROS = 1000 * MILLI;

/** The replicas of a group: `voters` of them are members at a time. */
export interface Replicas {
  readonly gid: GroupId;
  readonly names: readonly string[];
  readonly voters: number;
}

export function replicasOf(gid: GroupId, { replicated = gid, spares }: ShardsPlan): Replicas {
  const voters = replicated === gid ? 3 : 1;
  const length = voters + (gid === 0 || voters === 1 ? 0 : spares);
  const names = Array.from({ length }, (_, at) => `${gid === 0 ? 'c' : `g${gid}n`}${at + 1}`);
  return { gid, names, voters };
}

export class MembersOperator {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #endpoint: Endpoint;
  readonly #client: Client;
  readonly #groups: readonly Replicas[];
  #count = 0;
  #isOver = false;

  constructor(sim: Simulation, client: Client, groups: readonly Replicas[]) {
    this.#sim = sim;
    this.#random = sim.stream('members');
    this.#endpoint = sim.endpoint('members', (input) => this.#receive(input));
    this.#client = client;
    this.#groups = groups;
    this.#scheduleNext();
  }

  /** Stops changing the members, but keeps reporting them to the controller. */
  stop(): void {
    this.#isOver = true;
  }

  #scheduleNext(): void {
    this.#sim.after(1 + this.#random.exponential(PACE_MICROS), () => {
      const group = this.#random.pick(this.#groups);
      if (!this.#isOver) this.#replace(group);
      for (const each of this.#groups) this.#report(each);
      this.#scheduleNext();
    });
  }

  #replace({ names, voters }: Replicas): void {
    const leader = names.find((name) => contextOf(this.#sim, name)?.leader != null);
    if (leader === undefined) return;
    const membership = { voters: this.#random.shuffle(names).slice(0, voters), learners: [] };
    const text = `asks ${leader} for the voters {${membership.voters}}`;
    if (!this.#sim.allowsOperation('members', 'operator', text)) return;
    this.#sim.sometimes('shards: members asked to change');
    this.#endpoint.send({
      to: leader,
      kind: 'raftAdmin',
      rpc: 'request',
      correlation: ++this.#count,
      payload: encodeAdminRequest({ type: 'change', membership }),
      timeoutMicros: CHANGE_MICROS,
    });
  }

  #receive(input: Input): void {
    if (input.type === 'message') this.#sim.sometimes('shards: members answered');
  }

  #report({ gid, names }: Replicas): void {
    const servers = votersOf(this.#sim, names);
    if (servers === undefined) return;
    this.#client.ask('once', encodeChange({ type: 'readdress', gid, servers }), () => {});
  }
}

function contextOf(sim: Simulation, name: string): RaftSnapshot['context'] | undefined {
  return sim.state<RaftSnapshot>(name)?.context;
}

/** The group's voters according to its leader. Undefined during a change or without a leader. */
export function votersOf(sim: Simulation, names: readonly string[]): readonly string[] | undefined {
  const leaders = names.flatMap((name) => {
    const context = contextOf(sim, name);
    return context?.leader == null ? [] : [context];
  });
  const leader = leaders.sort((a, b) => b.currentTerm - a.currentTerm)[0];
  const configuration = leader?.log.configurations.at(-1)?.[1];
  return configuration === undefined || isJoint(configuration) ? undefined : configuration.voters;
}
