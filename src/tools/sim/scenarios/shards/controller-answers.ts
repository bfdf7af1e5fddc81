/**
 * S50: checks that the controller executes each command or refuses it for the correct reason, and
 * that its status is accurate. Commands are checked in log order against an independent model.
 */
import {
  type ChangeResult,
  type ControllerCommand,
  type ControllerError,
  decodeChanged,
  decodeControllerCommand,
  decodeControllerQuery,
  decodeFound,
  decodePlacement,
  decodeProgress,
  decodeServers,
  NEWEST,
} from '../../../../../actors/shards/controller-commands.js';
import type { Change } from '../../../../../machines/shards/changes.js';
import {
  type GroupId,
  type GroupSpec,
  NO_GROUP,
  type ShardConfiguration,
  WEIGHT_MAX,
} from '../../../../../machines/shards/configuration.js';
import { hashOf } from '../../../../runtime/trace/hash.js';
import { balanced } from './balance.js';
import { LoadChecker } from './load-checker.js';

export interface ControllerState {
  readonly newest: ShardConfiguration;
  readonly complete: number;
  readonly oldest: number;
}

export interface ControllerStep {
  readonly bytes: Uint8Array;
  readonly result: Uint8Array;
  readonly before: ControllerState;
  readonly after: ControllerState;
  readonly limits: { readonly historyMin?: number; readonly pendingMax?: number };
}

/** What a change must come to; without `owners` the shards are balanced. */
type Wanted =
  | ControllerError
  | { readonly groups: readonly GroupSpec[]; readonly owners?: readonly GroupId[] };

const READERS = {
  command: decodeControllerCommand,
  changed: decodeChanged,
  found: decodeFound,
  progress: decodeProgress,
  placement: decodePlacement,
};

/** Whether these bytes say what a client means by them, or reads in them. */
export function isMeant(kind: keyof typeof READERS, bytes: Uint8Array, meant: unknown): boolean {
  return isEqual(READERS[kind](bytes), meant);
}

function isEqual(one: unknown, other: unknown): boolean {
  return hashOf(one) === hashOf(other);
}

export class ControllerAnswers {
  readonly #loads = new LoadChecker();
  readonly #settled = new Map<GroupId, number>();
  /** The groups of each configuration, by its number. */
  readonly #groups: (readonly GroupSpec[])[] = [[]];
  /** Where a group is, by the latest that the controller has agreed to. */
  readonly #servers = new Map<GroupId, readonly string[]>();
  #placement = { number: 0, text: '' };

  /** Each command once. What is wrong, or undefined. */
  executed(step: ControllerStep): string | undefined {
    const command = decodeControllerCommand(step.bytes);
    const result = decodeChanged(step.result);
    const { number, groups } = step.after.newest;
    this.#groups[number] = groups;
    for (const { gid, servers } of groups) this.#servers.set(gid, servers);
    const wrong = this.#check(command, result, step) ?? this.#judgeProgress(step);
    return wrong && `${JSON.stringify(command)} gave ${JSON.stringify(result)}: ${wrong}`;
  }

  /** A replica that has executed all of these commands has answered a query. */
  isTrue(bytes: Uint8Array, result: Uint8Array, state: ControllerState): boolean {
    const query = decodeControllerQuery(bytes);
    const { complete, oldest } = state;
    const newest = state.newest.number;
    if (query.type === 'placement') {
      const { number, text } = this.#placement;
      return isEqual(decodePlacement(result), { number, text: number > query.number ? text : '' });
    }
    if (query.type === 'servers') {
      const { gid } = query;
      const said = decodeServers(result);
      if (this.#takesPart(gid, complete)) return isEqual(said, this.#servers.get(gid));
      // Once all shards are in their places it keeps nothing but its history.
      const kept = this.#groups.slice(oldest).flat();
      const last = kept.findLast((it) => it.gid === gid);
      return complete < newest || isEqual(said, last?.servers ?? []);
    }
    if (query.type === 'progress') {
      const settled = [...this.#settled].sort(([a], [b]) => a - b);
      return isEqual(decodeProgress(result), { newest, complete, oldest, settled });
    }
    const number = query.number === NEWEST ? newest : query.number;
    const found = decodeFound(result);
    if (!found.ok) return found.error === 'forgotten' ? number < oldest : number > newest;
    return (
      found.configuration.number === number &&
      found.newest === newest &&
      found.complete === complete
    );
  }

  #takesPart(gid: GroupId, complete: number): boolean {
    return this.#groups.slice(complete).some((groups) => groups.some((it) => it.gid === gid));
  }

  #check(
    command: ControllerCommand,
    result: ChangeResult,
    step: ControllerStep,
  ): string | undefined {
    switch (command.type) {
      case 'change':
        return this.#judgeChange(command.change, result, step);
      case 'load': {
        const [was, is] = [step.before.newest, step.after.newest];
        if (!result.ok || result.isNew !== (is !== was)) return 'that is not what it has done';
        if (step.before.complete !== was.number) return undefined;
        return this.#loads.reported(command, was, is);
      }
      case 'topology':
        return 'this scenario sends no topology commands';
      case 'place': {
        const isNext = command.placement.number === this.#placement.number + 1;
        if (isNext) this.#placement = command.placement;
        const isRight = result.ok ? isNext && result.number === this.#placement.number : !isNext;
        return isRight ? undefined : `the placement is ${this.#placement.number}`;
      }
      case 'settled': {
        const { gid, number } = command;
        if (number > (this.#settled.get(gid) ?? 0)) this.#settled.set(gid, number);
        const { complete } = step.after;
        return result.ok && result.number === complete ? undefined : `${complete} is complete`;
      }
    }
  }

  #judgeChange(
    change: Change,
    result: ChangeResult,
    { before, after, limits }: ControllerStep,
  ): string | undefined {
    const { newest, complete } = before;
    let wanted = wantedOf(change, newest);
    // One that has left is looked for until its shards have been taken.
    if (wanted === 'unknownGroup' && change.type === 'readdress') {
      if (this.#takesPart(change.gid, complete) && areServers(change.servers)) {
        this.#servers.set(change.gid, change.servers);
        wanted = newest;
      }
    }
    const isNew = typeof wanted !== 'string' && wanted !== newest;
    if (isNew && newest.number - complete >= (limits.pendingMax ?? Infinity)) wanted = 'busy';
    if (typeof wanted === 'string') {
      const isRefused = !result.ok && result.error === wanted && after.newest === newest;
      return isRefused ? undefined : `it is to be refused as ${wanted}`;
    }
    const number = newest.number + Number(isNew);
    const { owners = balanced(newest.owners, wanted.groups) } = wanted;
    const made = { number, groups: wanted.groups, owners };
    const isDone = isEqual(result, { ok: true, number, isNew }) && isEqual(after.newest, made);
    return isDone ? undefined : `it is to make ${JSON.stringify(made)}`;
  }

  /** What all concerned have settled is complete at once, and what nobody needs is forgotten. */
  #judgeProgress({
    after: { newest, complete, oldest },
    limits,
  }: ControllerStep): string | undefined {
    const concerned = this.#groups.slice(complete, complete + 2).flat();
    const isDone = concerned.every(({ gid }) => (this.#settled.get(gid) ?? 0) > complete);
    if (complete < newest.number && isDone) return `${complete + 1} is complete`;
    for (const gid of this.#settled.keys())
      if (!this.#takesPart(gid, complete)) this.#settled.delete(gid);
    if (limits.historyMin === undefined) return undefined;
    const needed = Math.max(0, Math.min(complete, newest.number + 1 - limits.historyMin));
    return oldest === needed ? undefined : `it keeps all from ${oldest} on, not from ${needed}`;
  }
}

/** `newest` itself: there is nothing to change. */
function wantedOf(change: Change, newest: ShardConfiguration): Wanted {
  const { groups, owners } = newest;
  const isThere = (gid: GroupId) => groups.some((it) => it.gid === gid);
  switch (change.type) {
    case 'join': {
      if (change.groups.length === 0) return newest;
      const all = [...groups, ...change.groups].sort((a, b) => a.gid - b.gid);
      if (new Set(all.map(({ gid }) => gid)).size < all.length) return 'groupExists';
      return all.every(isSound) ? { groups: all } : 'invalid';
    }
    case 'leave': {
      if (change.gids.length === 0) return newest;
      if (!change.gids.every(isThere)) return 'unknownGroup';
      const rest = groups.filter(({ gid }) => !change.gids.includes(gid));
      return rest.length > 0 || change.isEmptyAllowed ? { groups: rest } : 'lastGroup';
    }
    case 'move': {
      if (!isThere(change.gid)) return 'unknownGroup';
      if (change.shards.some((shard) => shard >= owners.length)) return 'unknownShard';
      const moved = [...owners];
      for (const shard of change.shards) moved[shard] = change.gid;
      return isEqual(moved, owners) ? newest : { groups, owners: moved };
    }
    case 'readdress': {
      const { gid, servers } = change;
      if (!isThere(gid)) return 'unknownGroup';
      if (!areServers(servers)) return 'invalid';
      const next = groups.map((it) => (it.gid === gid ? { ...it, servers } : it));
      return isEqual(next, groups) ? newest : { groups: next, owners };
    }
    case 'set': {
      const made = change.configuration;
      if (made.number !== newest.number + 1) return 'superseded';
      const gids = made.groups.length > 0 ? made.groups.map(({ gid }) => gid) : [NO_GROUP];
      const isWhole =
        made.owners.length === owners.length &&
        made.owners.every((owner) => gids.includes(owner)) &&
        made.groups.every((it, at) => isSound(it) && it.gid > (made.groups[at - 1]?.gid ?? 0));
      return isWhole ? made : 'invalid';
    }
  }
}

function isSound({ gid, weight, servers }: GroupSpec): boolean {
  return gid > 0 && weight > 0 && weight <= WEIGHT_MAX && areServers(servers);
}

function areServers(servers: readonly string[]): boolean {
  return servers.length > 0 && new Set(servers).size === servers.length;
}
