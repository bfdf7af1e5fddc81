/**
 * Fuzzes the sharded store's client by playing the controller and the groups. A request must go to
 * its shard's known owner, batched with the others for that group, or wait for a valid reason. It
 * must time out at its deadline and not earlier. Each group lists one replica, which may redirect
 * to another. The `client` fuzzer covers leader discovery among several.
 */
import { RsmClient } from '../../../../actors/rsm/client.js';
import type { Call, Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import { encodeRefused, encodeResults, encodeSession } from '../../../../actors/rsm/wire.js';
import { BatchPolicy } from '../../../../actors/shards/batch-policy.js';
import {
  encodeControllerError,
  encodeFound,
} from '../../../../actors/shards/controller-commands.js';
import { Deadlines } from '../../../../actors/shards/deadlines.js';
import { Group, type GroupMessage } from '../../../../actors/shards/group-message.js';
import { ShardQueue } from '../../../../actors/shards/shard-queue.js';
import { ShardedClient } from '../../../../actors/shards/sharded-client.js';
import { DeadlineRules } from './deadline-rules.js';
import { type Fuzzer, type Ground, MILLI, type Move } from './fuzzer.js';
import { DUE_MICROS, MapRules, REFRESH_MICROS } from './map-rules.js';
import { numbered, wordsOf } from './requests.js';
import { PAUSES, RouteRules } from './route-rules.js';
import { bytesOf, partsOf, type SentPart, ShardRequests, TTL } from './shard-requests.js';
import { ThriftRules } from './thrift-rules.js';

const SHARDS = 3;
const GIDS = [1, 2, 3];
const NONSENSE = Uint8Array.of(99);
const MESSAGE_BYTES = 1024 * 1024;
const COMMAND_BYTES = 15 * MESSAGE_BYTES;
/** What a part with one query has beside it. */
const READ_HEAD_BYTES = 9;

interface Message {
  readonly call: Call;
  readonly replicas: RouteRules;
  readonly gid: number;
  readonly isRead: boolean;
  readonly at: number;
  /** None: the client does not wait for it any more. */
  parts: readonly SentPart[];
}

export class ShardedClientFuzzer implements Fuzzer {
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
  readonly #deadlines: DeadlineRules;
  readonly #thrift: ThriftRules;
  /** A limit that many share. */
  readonly #limit = { micros: 5 * MILLI };
  /** Is called when a request ends. */
  #onDone = (): void => {};
  #controller = 'c0';
  #question: Call | undefined;
  #isRepeating = false;
  #isFlushWanted = false;
  #now = 0;
  #count = 0;

  readonly moves: readonly Move[] = [
    [20, () => this.#ask(this.#ground.oneOf('once', 'once', 'plain', 'read'))],
    [1, () => this.#askMuch()],
    [30, () => this.#flush()],
    [20, () => this.#answer()],
    [3, () => this.#lose()],
    [10, () => this.#tell()],
    [1, () => this.#loseQuestion()],
    [15, () => this.#fire()],
    [4, () => this.#giveUp()],
    [1, () => this.#readdress()],
    [4, () => this.#pass()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#map = new MapRules(ground);
    this.#requests = new ShardRequests(ground);
    this.#deadlines = new DeadlineRules(ground, this.#requests);
    this.#thrift = new ThriftRules(ground, SHARDS);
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
          if (whose instanceof Deadlines) this.#deadlines.lookAt = this.#now + delay;
          if (whose instanceof RsmClient) ground.expect(delay !== REFRESH_MICROS, 'it pauses so');
          if (whose instanceof BatchPolicy) ground.expect(delay > 0, 'it waits for some time');
          this.#timers.set(whose, over);
        },
        wantFlush: () => {
          this.#thrift.wished();
          this.#isFlushWanted = true;
        },
      },
    );
  }

  check(): void {
    const { waiting } = this.#requests;
    this.#ground.same(this.#client.configuration, this.#map.newest, 'what it knows');
    this.#map.check(!this.#isFlushWanted, this.#requests);
    this.#deadlines.check(this.#now, this.#count);
    this.#thrift.check();
    if (this.#isFlushWanted) return;
    const gathers = [...this.#timers.keys()].some((it) => it instanceof BatchPolicy);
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
    this.#client.askController('read', numbered(0), done);
    this.#ground.owes('controller', 'closed', false);
    this.#close();
    this.#requests.end(this.#ask('once'), 'closed', false);
    const { length } = this.#network;
    for (const { call } of this.#network) call.noReply();
    for (const over of [...this.#timers.values()]) over();
    this.#client.flush();
    this.#ground.same(this.#network.length, length, 'what it has sent in the end');
  }

  /** Also by who hears the first part of an answer, whose other parts say nothing. */
  #close(): void {
    const { open } = this.#requests;
    const message = this.#network.find(({ parts: [first] }) => {
      return first?.ids.length === 1 && this.#requests.isLive(first);
    });
    for (const id of message?.parts[0]?.ids ?? []) this.#requests.end(id, 'expired', true);
    for (const [id, { wasSent }] of open) this.#requests.end(id, 'closed', wasSent);
    this.#onDone = () => {
      this.#onDone = () => {};
      this.#client.close();
    };
    if (message === undefined) this.#onDone();
    else message.call.answered(message.call.to, encodeResults([encodeRefused('expired', null)]));
  }

  // ---- its user, and time

  #ask(kind: RequestKind, bytes = numbered(this.#count + 1)): number {
    const id = ++this.#count;
    const shard = this.#ground.random.below(SHARDS);
    this.#map.routeOf(shard);
    const done = (outcome: Outcome): void => {
      this.#ground.did(id, wordsOf(outcome));
      this.#onDone();
    };
    const own = { micros: this.#ground.near(5 * MILLI, DUE_MICROS, TTL) };
    const limit = this.#ground.oneOf(undefined, undefined, undefined, own, this.#limit);
    this.#deadlines.asked(id, this.#now, limit);
    const request = this.#client.ask(shard, kind, bytes, done, limit);
    const asked = { request, shard, kind, isOut: false, wasSent: false, isInDoubt: false };
    this.#requests.open.set(id, asked);
    return id;
  }

  /** Two of them just fit into a message, or just do not. */
  #askMuch(): void {
    if (!this.#ground.oneIn(8)) return;
    const sizeBytes = () => this.#ground.near(MESSAGE_BYTES / 2 - READ_HEAD_BYTES);
    this.#ground.some(3, () => this.#ask('read', numbered(this.#count + 1, sizeBytes())));
  }

  #giveUp(): void {
    const [id, asked] = this.#ground.takeOne([...this.#requests.open]) ?? [];
    if (id === undefined || asked === undefined) return;
    this.#requests.end(id, 'timeout', asked.wasSent);
    for (const _ of ['once', 'again']) this.#client.giveUp(asked.request as never);
    if (!asked.wasSent) this.#thrift.gaveUp(asked.shard);
    this.#forgetDead();
  }

  /** A message that nobody waits for keeps nothing back, and its answer says nothing. */
  #forgetDead(): void {
    for (const it of this.#network) if (this.#liveIn(it).length === 0) it.parts = [];
  }

  #look(over: () => void): void {
    if (!this.#ground.oneIn(4)) this.#now = Math.max(this.#now, this.#deadlines.lookAt ?? 0);
    this.#deadlines.look(this.#now, over);
    this.#forgetDead();
  }

  #flush(): void {
    if (!this.#isFlushWanted) return;
    this.#isFlushWanted = false;
    const before = this.#network.length;
    this.#thrift.beginFlush();
    this.#client.flush();
    const sent = this.#network.slice(before);
    const left = sent.map(({ gid, isRead }) => `${gid} ${isRead}`);
    const isLeftOut = this.#requests.waiting.some(({ shard, isRead }) => {
      const { gid, isResting } = this.#map.routeOf(shard);
      return !isResting && left.includes(`${gid} ${isRead}`);
    });
    const isCut = sent.every(({ parts: [first] }, at) => {
      const earlier = left[at - 1] === left[at] ? sent[at - 1]?.parts : undefined;
      return earlier === undefined || bytesOf([...earlier, first as SentPart]) > MESSAGE_BYTES;
    });
    this.#ground.expect(!isLeftOut && isCut, 'all leave together, as far as they fit');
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
    if (!this.#isRepeating) this.#map.asked();
    this.#question = call;
  }

  /** It is asked again: at once, or after a pause. */
  #loseQuestion(): void {
    const call = this.#question;
    if (call === undefined) return;
    this.#question = undefined;
    this.#isRepeating = true;
    call.noReply();
    for (const [whose, over] of this.#timers) {
      if (whose instanceof RsmClient && this.#timers.delete(whose)) over();
    }
    this.#isRepeating = false;
    this.#ground.expect(this.#question !== undefined, 'the controller is asked until it answers');
  }

  #tell(): void {
    const ground = this.#ground;
    if (this.#question === undefined) return;
    const call = this.#question;
    this.#question = undefined;
    const configuration = this.#map.draw(SHARDS, GIDS);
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
    const replicas = this.#replicas.get(gid) ?? new RouteRules(ground);
    replicas.moved([this.#map.servers.get(gid) as string]);
    ground.same(call.to, replicas.target, 'the replica that it asks');
    this.#thrift.sent(call as GroupMessage, parts);
    this.#replicas.set(gid, replicas);
    this.#rules.set((call as GroupMessage).group, replicas);
    ground.expect(parts.length === 1 || bytesOf(parts) <= MESSAGE_BYTES, 'a message is not long');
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
    const named = this.#ground.oneOf(undefined, undefined, null, `${gid}new`);
    const silence = this.#ground.oneOf(undefined, NONSENSE);
    const answer = named === undefined ? silence : encodeRefused('notLeader', named);
    const wasPausing = replicas.isPausing;
    this.#takeBack(message);
    replicas.failed(call.to, named);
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
    if (parts.length > 0) this.#thrift.answered(call as GroupMessage);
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
