/**
 * The client of the sharded store, with the drill as its controller and its groups. A request goes
 * where its shard is said to be, with all others that wait for that group, or waits for a reason.
 * Each group has one replica: the drill `client` shows how a leader is found.
 */
import type { RsmClient } from '../../../../actors/rsm/client.js';
import type { Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import { encodeRefused, encodeResults, encodeSession } from '../../../../actors/rsm/wire.js';
import {
  encodeControllerError,
  encodeFound,
} from '../../../../actors/shards/controller-commands.js';
import { ShardQueue } from '../../../../actors/shards/shard-queue.js';
import { ShardedClient } from '../../../../actors/shards/sharded-client.js';
import { Traffic } from '../../../../actors/shards/traffic.js';
import { type Drill, type Ground, MILLI, type Move } from './drill.js';
import { DUE_MICROS, MapRules, REFRESH_MICROS } from './map-rules.js';
import { numbered, wordsOf } from './requests.js';
import { PAUSES } from './route-rules.js';
import { partsOf, type SentPart, ShardRequests, TTL } from './shard-requests.js';

const SHARDS = 3;
const GIDS = [1, 2, 3];
const COMMAND_BYTES = 15 * 1024 * 1024;

interface Attempt {
  readonly client: RsmClient;
  readonly attempt: number;
  readonly to: string;
}

interface Message extends Attempt {
  readonly gid: number;
  readonly isRead: boolean;
  readonly at: number;
  /** None: the client has given up its group. */
  parts: readonly SentPart[];
}

export class ShardedClientDrill implements Drill {
  readonly #ground: Ground;
  readonly #map: MapRules;
  readonly #requests: ShardRequests;
  readonly #client: ShardedClient;
  readonly #network: Message[] = [];
  readonly #timers = new Map<object, () => void>();
  #controller = 'c0';
  #question: Attempt | undefined;
  /** What has just been lost, and leaves again. */
  #lost: Message | undefined;
  #isFlushWanted = false;
  #now = 0;
  #count = 0;

  readonly moves: readonly Move[] = [
    [20, () => this.#ask(this.#ground.oneOf('once', 'once', 'plain', 'read'))],
    [30, () => this.#flush()],
    [20, () => this.#answer()],
    [3, () => this.#lose()],
    [10, () => this.#tell()],
    [15, () => this.#fire()],
    [4, () => this.#giveUp()],
    [1, () => this.#readdress()],
    [4, () => this.#pass()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#map = new MapRules(ground);
    this.#requests = new ShardRequests(ground);
    const times = { sessionTtlMicros: TTL, refreshMicros: REFRESH_MICROS, ...PAUSES };
    this.#client = new (ground.part(ShardedClient))(
      { controllers: [this.#controller], ...times },
      {
        now: () => this.#now,
        request: (client, to, kind, attempt, payload) => {
          if (to.startsWith('c')) this.#asksController({ client, attempt, to });
          else this.#sent({ client, attempt, to }, kind === 'rsmRead', payload);
        },
        pause: (whose, delay, over) => {
          if (whose instanceof ShardQueue) ground.did('rests', whose.shard, delay);
          if (whose instanceof ShardedClient) ground.did('leaves the controller alone', delay);
          this.#timers.set(whose, over);
        },
        wantFlush: () => {
          this.#isFlushWanted = true;
        },
      },
    );
  }

  check(): void {
    const { waiting } = this.#requests;
    this.#ground.same(this.#client.configuration, this.#map.newest, 'what it knows');
    this.#map.check(
      !this.#isFlushWanted,
      waiting.map(({ shard }) => shard),
    );
    if (this.#isFlushWanted) return;
    const gathers = [...this.#timers.keys()].some((it) => it instanceof Traffic);
    for (const { shard, isRead } of waiting) {
      const { gid, isResting } = this.#map.routeOf(shard);
      const mayWait = isResting || gid === 0 || gathers || this.#outTo(gid, isRead) > 0;
      this.#ground.expect(mayWait, 'each request is on its way');
    }
  }

  finish(): void {
    if (this.#ground.oneIn(8)) {
      const huge = new Uint8Array(COMMAND_BYTES + 1);
      this.#requests.end(this.#ask('plain', huge), 'tooLarge', false);
      this.#ask('plain', huge.subarray(1));
    }
    const done = (outcome: Outcome) => this.#ground.did('controller', wordsOf(outcome));
    this.#client.giveUpController(this.#client.askController('read', numbered(0), done));
    this.#ground.owes('controller', 'timeout', false);
    this.#ground.settle();
    for (const [id, { wasSent }] of this.#requests.open) this.#requests.end(id, 'closed', wasSent);
    this.#client.close();
    this.#requests.end(this.#ask('once'), 'closed', false);
    const { length } = this.#network;
    for (const over of [...this.#timers.values()]) over();
    this.#client.flush();
    this.#ground.same(this.#network.length, length, 'what it has sent in the end');
  }

  // ---- its user, and time

  #ask(kind: RequestKind, bytes = numbered(this.#count + 1)): number {
    const id = ++this.#count;
    const shard = this.#ground.random.below(SHARDS);
    this.#map.routeOf(shard);
    const request = this.#client.ask(shard, kind, bytes, (outcome) => {
      this.#ground.did(id, wordsOf(outcome));
    });
    const asked = { request, shard, kind, isOut: false, wasSent: false, isInDoubt: false };
    this.#requests.open.set(id, asked);
    return id;
  }

  #giveUp(): void {
    const [id, asked] = this.#ground.takeOne([...this.#requests.open]) ?? [];
    if (id === undefined || asked === undefined) return;
    this.#requests.end(id, 'timeout', asked.wasSent);
    for (const _ of ['once', 'again']) this.#client.giveUp(asked.request as never);
  }

  #flush(): void {
    if (!this.#isFlushWanted) return;
    this.#isFlushWanted = false;
    const before = this.#network.length;
    this.#client.flush();
    const left = this.#network.slice(before).map(({ gid, isRead }) => `${gid} ${isRead}`);
    const isLeftOut = this.#requests.waiting.some(({ shard, isRead }) => {
      const { gid, isResting } = this.#map.routeOf(shard);
      return !isResting && left.includes(`${gid} ${isRead}`);
    });
    this.#ground.expect(!isLeftOut && new Set(left).size === left.length, 'all leave together');
  }

  #pass(): void {
    const ground = this.#ground;
    this.#now += ground.oneOf(100, 5 * MILLI, DUE_MICROS, DUE_MICROS - 1, TTL / 4, TTL / 2);
  }

  #fire(): void {
    const [whose, over] = this.#ground.takeOne([...this.#timers]) ?? [];
    if (whose === undefined) return;
    this.#timers.delete(whose);
    if (whose instanceof ShardQueue) this.#map.routeOf(whose.shard).isResting = false;
    if (whose instanceof ShardedClient) {
      this.#map.pauseOver(this.#requests.waiting.map(({ shard }) => shard));
    }
    over?.();
  }

  // ---- the controller

  #readdress(): void {
    this.#controller = this.#ground.oneOf('c0', 'c1');
    this.#client.readdress([this.#controller]);
  }

  #asksController(attempt: Attempt): void {
    this.#ground.same(attempt.to, this.#controller, 'where the controller is asked');
    this.#map.asked();
    this.#question = attempt;
  }

  #tell(): void {
    const ground = this.#ground;
    if (this.#question === undefined) return;
    const { client, attempt, to } = this.#question;
    this.#question = undefined;
    const gids = GIDS.filter(() => !ground.oneIn(3));
    const configuration = {
      number: Math.max(0, (this.#map.newest?.number ?? 0) + ground.oneOf(-1, 0, 1, 1, 1)),
      owners: Array.from({ length: SHARDS }, () => (gids.length > 0 ? ground.oneOf(...gids) : 0)),
      groups: gids.map((gid) => ({ gid, weight: 1, servers: [gid + ground.oneOf('a', 'a', 'b')] })),
    };
    const isFound = !ground.oneIn(8);
    const gone = this.#map.learned(isFound ? configuration : undefined);
    for (const message of this.#network.filter(({ gid }) => gone.includes(gid))) {
      for (const part of message.parts) this.#unheard(part);
      message.parts = [];
    }
    const result = isFound
      ? encodeFound({ configuration, newest: configuration.number, complete: 0 })
      : ground.oneOf(encodeControllerError('forgotten', ''), undefined);
    client.answered(attempt, to, encodeResults([result]));
  }

  // ---- the groups

  #outTo(gid: number, isRead: boolean): number {
    return this.#network.filter((it) => {
      return it.gid === gid && it.isRead === isRead && this.#liveIn(it).length > 0;
    }).length;
  }

  #liveIn({ parts }: Message): readonly SentPart[] {
    return parts.filter((it) => this.#requests.isLive(it));
  }

  #sent(attempt: Attempt, isRead: boolean, payload: Uint8Array): void {
    const ground = this.#ground;
    const gid = Number.parseInt(attempt.to, 10);
    const parts = partsOf(isRead, payload);
    const lost = this.#lost;
    ground.same(attempt.to, this.#map.servers.get(gid), 'the replica that it asks');
    if (lost !== undefined) ground.did('repeats', JSON.stringify(parts));
    else {
      for (const part of parts) {
        const route = this.#map.routeOf(part.shard);
        ground.expect(route.gid === gid && !route.isResting, 'it asks where the shard may be');
        this.#requests.sent(part, isRead, this.#now);
      }
    }
    this.#network.push({ ...attempt, gid, isRead, at: lost?.at ?? this.#now, parts });
  }

  /** Only what somebody waits for leaves again. */
  #lose(): void {
    const message = this.#ground.takeOne(this.#network);
    if (message === undefined) return;
    const { client, attempt, gid } = message;
    const live = this.#liveIn(message);
    for (const part of live) this.#requests.doubt(part);
    if (live.length > 0) this.#ground.owes('repeats', JSON.stringify(live));
    this.#lost = message;
    client.noReply(attempt);
    if (this.#timers.has(client)) this.#map.silent(gid);
    this.#timers.get(client)?.();
    this.#timers.delete(client);
    this.#lost = undefined;
  }

  #answer(): void {
    const message = this.#ground.takeOne(this.#network);
    if (message === undefined) return;
    const results = message.parts.map((part) => {
      return this.#requests.isLive(part) ? this.#resultOf(part, message) : undefined;
    });
    message.client.answered(message.attempt, message.to, encodeResults(results));
  }

  #resultOf(part: SentPart, { at }: Message): Uint8Array | undefined {
    const ground = this.#ground;
    const requests = this.#requests;
    if (ground.oneIn(3)) return this.#misrouted(part);
    if (ground.oneIn(20)) return void this.#unheard(part);
    if (ground.oneIn(20)) {
      requests.back(part);
      return Uint8Array.of(99);
    }
    if (part.session > 0 && ground.oneIn(5)) {
      requests.expired(part);
      return encodeRefused('expired', null);
    }
    this.#map.routeOf(part.shard).misses = 0;
    if (part.opens) return encodeResults([encodeSession(requests.opened(part.shard, at))]);
    requests.used(part, at);
    const results = part.ids.map((id) => {
      const isGone = ground.oneIn(20);
      requests.end(id, isGone ? 'expired' : id, isGone || !!requests.open.get(id)?.isInDoubt);
      return isGone ? undefined : numbered(id);
    });
    return encodeResults(results);
  }

  #misrouted(part: SentPart): Uint8Array {
    const [gid, isNew] = [this.#ground.oneOf(0, ...GIDS, ...GIDS), this.#ground.oneIn(2)];
    this.#requests.back(part);
    this.#map.misrouted(part.shard, gid, isNew, this.#now);
    return encodeRefused('misrouted', gid === 0 ? null : `${isNew ? 'to' : 'from'} ${gid}`);
  }

  #unheard(part: SentPart): void {
    this.#requests.doubt(part);
    this.#requests.back(part);
  }
}
