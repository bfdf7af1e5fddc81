/** Checks where a sharded client looks for a shard, and when it queries the controller. */
import type { ShardConfiguration } from '../../../../machines/shards/configuration.js';
import { type Ground, MILLI } from './fuzzer.js';
import { PAUSES } from './route-rules.js';
import type { ShardRequests } from './shard-requests.js';

export const REFRESH_MICROS = 30 * MILLI;
/** So long a shard is expected where its old owner has sent the client. */
export const DUE_MICROS = 200 * MILLI;

export interface Route {
  /** The group that it asks; 0: none. */
  gid: number;
  isLost: boolean;
  dueUntil: number;
  isResting: boolean;
  misses: number;
}

export class MapRules {
  readonly #ground: Ground;
  readonly #routes = new Map<number, Route>();
  /** The replica of each group that it has heard of. */
  readonly servers = new Map<number, string>();
  /** Groups that have left a question unanswered since the controller spoke. */
  readonly #silent = new Set<number>();
  newest: ShardConfiguration | undefined;
  #before: ShardConfiguration | undefined;
  controller: 'idle' | 'asked' | 'paused' = 'idle';
  /** Since its last question: how often something has called for another, and whether it may. */
  #calls = 0;
  #isAllowed = false;
  /** A shard that is lost has had work since its last question. */
  #hadWork = false;

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  routeOf(shard: number): Route {
    const known = this.#routes.get(shard);
    if (known !== undefined) return known;
    const route = { gid: 0, isLost: true, dueUntil: 0, isResting: false, misses: 0 };
    this.#routes.set(shard, route);
    this.#locate(shard, route);
    return route;
  }

  /** What the controller may say next: something older too, or of no group at all. */
  draw(shards: number, all: readonly number[]): ShardConfiguration {
    const ground = this.#ground;
    const gids = all.filter(() => !ground.oneIn(3));
    return {
      number: Math.max(0, (this.newest?.number ?? 0) + ground.oneOf(-1, 0, 1, 1, 1)),
      owners: Array.from({ length: shards }, () => (gids.length > 0 ? ground.oneOf(...gids) : 0)),
      groups: gids.map((gid) => ({ gid, weight: 1, servers: [gid + ground.oneOf('a', 'a', 'b')] })),
    };
  }

  /** A question leaves for the controller. */
  asked(): void {
    const hasReason = this.#calls > 0 || this.#isAllowed;
    this.#ground.expect(
      this.controller === 'idle',
      'the controller is asked once, then left alone',
    );
    this.#ground.expect(hasReason, 'the controller is asked for a reason');
    this.controller = 'asked';
    // What came while this one waited for its flush is a reason for the next.
    this.#isAllowed = this.#calls + Number(this.#isAllowed) > 1 || this.#hadWork;
    this.#hadWork = false;
    this.#calls = 0;
  }

  /** The controller has answered; undefined: with no configuration. Returns who is given up. */
  learned(found: ShardConfiguration | undefined): readonly number[] {
    this.controller = 'paused';
    this.#ground.owes('leaves the controller alone', REFRESH_MICROS);
    if (found === undefined) return [];
    if (found.number > (this.newest?.number ?? -1)) {
      [this.#before, this.newest] = [this.newest, found];
    }
    const gone = [...this.servers.keys()].filter((gid) => {
      return this.#silent.has(gid) || this.#serverOf(gid) === undefined;
    });
    for (const [shard, route] of this.#routes) {
      if (route.isLost || gone.includes(route.gid)) this.#locate(shard, route);
    }
    this.#silent.clear();
    for (const gid of this.servers.keys()) {
      const server = this.#serverOf(gid);
      if (server === undefined) this.servers.delete(gid);
      else this.servers.set(gid, server);
    }
    return gone;
  }

  /** `waiting`: the shards for which a request is not on its way. */
  pauseOver(waiting: readonly number[]): void {
    this.controller = 'idle';
    if (waiting.some((shard) => this.routeOf(shard).isLost)) this.#calls ||= 1;
  }

  silent(gid: number): void {
    this.#silent.add(gid);
    this.#calls++;
  }

  /** A group has not that shard; `gid` may have it, 0: nobody knows. */
  misrouted(shard: number, gid: number, isNew: boolean, now: number): void {
    const route = this.routeOf(shard);
    const isOnItsWay = gid !== 0 && !isNew && now < route.dueUntil;
    if (!isOnItsWay) {
      route.isLost = !this.#knows(gid);
      if (route.isLost) this.#calls++;
      else Object.assign(route, { gid, dueUntil: isNew ? now + DUE_MICROS : 0 });
    }
    if (route.isResting) return;
    route.isResting = true;
    const micros = PAUSES.pauseMicrosMin * 2 ** Math.floor(route.misses++ / 4);
    this.#ground.owes('rests', shard, Math.min(micros, PAUSES.pauseMicrosMax));
  }

  /** `isFlushed`: all that it means to send has left. */
  check(isFlushed: boolean, requests: ShardRequests): void {
    // What was given up may still have it look for a shard that is lost.
    for (const [shard, { isLost }] of this.#routes) {
      this.#hadWork ||= isLost && requests.mayKeep(shard);
    }
    this.#isAllowed ||= this.#hadWork;
    if (!isFlushed || this.controller !== 'idle') return;
    const isNeeded = requests.waiting.some(({ shard }) => {
      const { gid, isResting } = this.routeOf(shard);
      return gid === 0 && !isResting;
    });
    this.#ground.expect(
      this.#calls === 0 && !isNeeded,
      'it asks the controller for what it misses',
    );
  }

  #locate(shard: number, route: Route): void {
    const gid = this.newest?.owners[shard] ?? 0;
    route.isLost = !this.#knows(gid);
    route.gid = route.isLost ? 0 : gid;
  }

  #knows(gid: number): boolean {
    const server = this.servers.get(gid) ?? this.#serverOf(gid);
    if (server !== undefined) this.servers.set(gid, server);
    return server !== undefined;
  }

  /** A group that has just left still hands its shards over. */
  #serverOf(gid: number): string | undefined {
    const groups = [...(this.newest?.groups ?? []), ...(this.#before?.groups ?? [])];
    return groups.find((it) => it.gid === gid)?.servers[0];
  }
}
