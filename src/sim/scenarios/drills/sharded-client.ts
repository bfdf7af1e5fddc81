/**
 * The client of the sharded store, with the drill as its controller and its groups. A request goes
 * where its shard is said to be, with all others that wait for that group, or waits for a reason.
 * It ends at its deadline, not before. Each group has one replica: the drill `client` shows how a
 * leader is found.
 */
import type { Call, Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import { encodeRefused, encodeResults, encodeSession } from '../../../../actors/rsm/wire.js';
import {
  encodeControllerError,
  encodeFound,
} from '../../../../actors/shards/controller-commands.js';
import { Deadlines } from '../../../../actors/shards/deadlines.js';
import { Group, type GroupMessage } from '../../../../actors/shards/group-message.js';
import { ShardQueue, type TimeLimit } from '../../../../actors/shards/shard-queue.js';
import { ShardedClient } from '../../../../actors/shards/sharded-client.js';
import { Traffic } from '../../../../actors/shards/traffic.js';
import { type Drill, type Ground, MILLI, type Move } from './drill.js';
import { DUE_MICROS, MapRules, REFRESH_MICROS } from './map-rules.js';
import { numbered, wordsOf } from './requests.js';
import { PAUSES, RouteRules } from './route-rules.js';
import { partsOf, type SentPart, ShardRequests, TTL } from './shard-requests.js';

const SHARDS = 3;
const GIDS = [1, 2, 3];
const NONSENSE = Uint8Array.of(99);
const COMMAND_BYTES = 15 * 1024 * 1024;

interface Message {
  readonly call: Call;
  readonly replicas: RouteRules;
  readonly gid: number;
  readonly isRead: boolean;
  readonly at: number;
  /** None: the client does not wait for it any more. */
  parts: readonly SentPart[];
}

export class ShardedClientDrill implements Drill {
  readonly #ground: Ground;
  readonly #map: MapRules;
  readonly #requests: ShardRequests;
  readonly #client: ShardedClient;
  readonly #network: Message[] = [];
  readonly #timers = new Map<object, () => void>();
  /** By group, of those that the client has. */
  readonly #replicas = new Map<number, RouteRules>();
  /** Also of those that it has forgotten. */
  readonly #rules = new Map<Group, RouteRules>();
  /** The deadlines of the requests that have one. */
  readonly #deadlines = new Map<number, { askedAt: number; limit: TimeLimit }>();
  /** A limit that many share. */
  readonly #limit = { micros: 5 * MILLI };
  /** When the timer of the deadlines fires. */
  #lookAt = 0;
  #controller = 'c0';
  #question: Call | undefined;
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
        send: (call) => (call.to.startsWith('c') ? this.#asksController(call) : this.#sent(call)),
        pause: (whose, delay, over) => {
          if (whose instanceof ShardQueue) ground.did('rests', whose.shard, delay);
          if (whose instanceof ShardedClient) ground.did('leaves the controller alone', delay);
          if (whose instanceof Group) ground.did('pauses', delay);
          if (whose instanceof Deadlines) this.#lookAt = this.#now + delay;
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
    this.#checkDeadlines();
    if (this.#isFlushWanted) return;
    const gathers = [...this.#timers.keys()].some((it) => it instanceof Traffic);
    for (const { shard, isRead } of waiting) {
      const { gid, isResting } = this.#map.routeOf(shard);
      const isPausing = this.#replicas.get(gid)?.isPausing === true;
      const mayWait =
        isResting || isPausing || gid === 0 || gathers || this.#outTo(gid, isRead) > 0;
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
    for (const { call } of this.#network) call.noReply();
    for (const over of [...this.#timers.values()]) over();
    this.#client.flush();
    this.#ground.same(this.#network.length, length, 'what it has sent in the end');
  }

  // ---- its user, and time

  #ask(kind: RequestKind, bytes = numbered(this.#count + 1)): number {
    const id = ++this.#count;
    const shard = this.#ground.random.below(SHARDS);
    this.#map.routeOf(shard);
    const done = (outcome: Outcome): void => this.#ground.did(id, wordsOf(outcome));
    const own = { micros: this.#ground.near(5 * MILLI, DUE_MICROS, TTL) };
    const limit = this.#ground.oneOf(undefined, undefined, undefined, own, this.#limit);
    if (limit !== undefined) this.#deadlines.set(id, { askedAt: this.#now, limit });
    const request = this.#client.ask(shard, kind, bytes, done, limit);
    const asked = { request, shard, kind, isOut: false, wasSent: false, isInDoubt: false };
    this.#requests.open.set(id, asked);
    return id;
  }

  #giveUp(): void {
    const [id, asked] = this.#ground.takeOne([...this.#requests.open]) ?? [];
    if (id === undefined || asked === undefined) return;
    this.#requests.end(id, 'timeout', asked.wasSent);
    for (const _ of ['once', 'again']) this.#client.giveUp(asked.request as never);
    this.#forgetDead();
  }

  /** A message that nobody waits for keeps nothing back, and its answer says nothing. */
  #forgetDead(): void {
    for (const it of this.#network) if (this.#liveIn(it).length === 0) it.parts = [];
  }

  /** A timer runs to the first deadline, but for a microsecond a request; none runs for long. */
  #checkDeadlines(): void {
    const { open } = this.#requests;
    const isSet = [...this.#timers.keys()].some((it) => it instanceof Deadlines);
    for (const [id, { askedAt, limit }] of this.#deadlines) {
      const latest = askedAt + limit.micros + this.#count;
      if (!open.has(id)) this.#deadlines.delete(id);
      else this.#ground.expect(isSet && this.#lookAt <= latest, 'a timer runs');
    }
    this.#ground.expect(this.#lookAt <= this.#now + 100 * MILLI, 'no timer is long');
  }

  /** The timer of the deadlines fires, perhaps early; if it is very late, nobody's time ran. */
  #look(over: () => void): void {
    if (!this.#ground.oneIn(4)) this.#now = Math.max(this.#now, this.#lookAt);
    const { open } = this.#requests;
    const { size } = open;
    const late = this.#now - this.#lookAt;
    for (const [id, it] of this.#deadlines) {
      if (late > 100 * MILLI) it.askedAt = Math.min(this.#now, it.askedAt + late);
      if (it.askedAt + it.limit.micros <= this.#now)
        this.#requests.end(id, 'timeout', open.get(id)?.wasSent === true);
    }
    over();
    this.#forgetDead();
    const isSet = [...this.#timers.keys()].some((it) => it instanceof Deadlines);
    const isNeeded = [...this.#deadlines.keys()].some((id) => open.has(id));
    this.#ground.same(isSet, isNeeded, 'that a timer runs');
    this.#ground.expect(!isSet || this.#lookAt >= this.#now + size, 'it looks seldom');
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
    if (ground.oneIn(4)) this.#limit.micros += DUE_MICROS;
    this.#now += ground.oneOf(100, 5 * MILLI, DUE_MICROS, DUE_MICROS - 1, TTL / 4, TTL / 2);
  }

  #fire(): void {
    const [whose, over] = this.#ground.takeOne([...this.#timers]) ?? [];
    if (whose === undefined || over === undefined) return;
    this.#timers.delete(whose);
    if (whose instanceof Group) (this.#rules.get(whose) as RouteRules).isPausing = false;
    if (whose instanceof ShardQueue) this.#map.routeOf(whose.shard).isResting = false;
    if (whose instanceof ShardedClient) {
      this.#map.pauseOver(this.#requests.waiting.map(({ shard }) => shard));
    }
    if (whose instanceof Deadlines) this.#look(over);
    else over();
  }

  // ---- the controller

  #readdress(): void {
    this.#controller = this.#ground.oneOf('c0', 'c1');
    this.#client.readdress([this.#controller]);
  }

  #asksController(call: Call): void {
    this.#ground.same(call.to, this.#controller, 'where the controller is asked');
    this.#map.asked();
    this.#question = call;
  }

  #tell(): void {
    const ground = this.#ground;
    if (this.#question === undefined) return;
    const call = this.#question;
    this.#question = undefined;
    const gids = GIDS.filter(() => !ground.oneIn(3));
    const configuration = {
      number: Math.max(0, (this.#map.newest?.number ?? 0) + ground.oneOf(-1, 0, 1, 1, 1)),
      owners: Array.from({ length: SHARDS }, () => (gids.length > 0 ? ground.oneOf(...gids) : 0)),
      groups: gids.map((gid) => ({ gid, weight: 1, servers: [gid + ground.oneOf('a', 'a', 'b')] })),
    };
    const isFound = !ground.oneIn(8);
    const gone = this.#map.learned(isFound ? configuration : undefined);
    for (const it of this.#network) if (gone.includes(it.gid)) this.#takeBack(it);
    for (const [gid, replicas] of this.#replicas) {
      const server = this.#map.servers.get(gid);
      if (server === undefined) this.#replicas.delete(gid);
      else replicas.moved([server]);
    }
    const result = isFound
      ? encodeFound({ configuration, newest: configuration.number, complete: 0 })
      : ground.oneOf(encodeControllerError('forgotten', ''), undefined);
    call.answered(call.to, encodeResults([result]));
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

  #sent(call: Call): void {
    const ground = this.#ground;
    const [gid, isRead] = [Number.parseInt(call.to, 10), call.kind === 'rsmRead'];
    const parts = partsOf(isRead, call.encode());
    ground.same(call.to, this.#map.servers.get(gid), 'the replica that it asks');
    const replicas = this.#replicas.get(gid) ?? new RouteRules(ground);
    replicas.moved([call.to]);
    this.#replicas.set(gid, replicas);
    this.#rules.set((call as GroupMessage).group, replicas);
    ground.expect(!replicas.isPausing, 'a group is left alone in a pause');
    for (const part of parts) {
      const route = this.#map.routeOf(part.shard);
      ground.expect(route.gid === gid && !route.isResting, 'it asks where the shard may be');
      this.#requests.sent(part, isRead, this.#now);
    }
    this.#network.push({ call, replicas, gid, isRead, at: this.#now, parts });
  }

  #takeBack(message: Message): void {
    for (const part of message.parts) this.#unheard(part);
    message.parts = [];
  }

  /** It is lost, refused, or answered with nonsense. What somebody waits for leaves again. */
  #lose(): void {
    const message = this.#ground.takeOne(this.#network);
    if (message === undefined) return;
    const { call, replicas, gid } = message;
    const answer = this.#ground.oneOf(undefined, NONSENSE, encodeRefused('notLeader', null));
    const wasPausing = replicas.isPausing;
    this.#takeBack(message);
    replicas.failed(call.to);
    if (replicas.isPausing && !wasPausing) {
      this.#map.silent(this.#replicas.get(gid) === replicas ? gid : 0);
    }
    if (answer === undefined) call.noReply();
    else call.answered(call.to, answer);
  }

  #answer(): void {
    const message = this.#ground.takeOne(this.#network);
    if (message === undefined) return;
    const { call, replicas, parts } = message;
    if (parts.length > 0) replicas.answered(call.to);
    const results = parts.map((part) => this.#resultOf(part, message));
    call.answered(call.to, encodeResults(results));
  }

  #resultOf(part: SentPart, { at }: Message): Uint8Array | undefined {
    const ground = this.#ground;
    const requests = this.#requests;
    if (ground.oneIn(3)) return this.#misrouted(part);
    if (ground.oneIn(20)) return void this.#unheard(part);
    if (ground.oneIn(20)) {
      this.#unheard(part);
      return NONSENSE;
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
