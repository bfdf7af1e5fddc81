/**
 * Fuzzes a group leader's background work by playing its group, its moves, the controller and the
 * source groups. The leader steps down, servers change, and requests get no reply.
 */
import type { Input, Outgoing } from '../../../../actors/ports.js';
import { encodeResults } from '../../../../actors/rsm/wire.js';
import * as wire from '../../../../actors/shards/controller-commands.js';
import { decodeGroupCommand, encodeDelete } from '../../../../actors/shards/group-commands.js';
import type { GroupMachine } from '../../../../actors/shards/group-machine.js';
import { LoadMeter } from '../../../../actors/shards/load-meter.js';
import { Mover, type MoverOptions } from '../../../../actors/shards/mover.js';
import type { MoveHost, ShardMove } from '../../../../actors/shards/shard-move.js';
import type { ShardValue } from '../../../../machines/shards/shard.js';
import { type Fuzzer, type Ground, MILLI, type Move, SECOND } from './fuzzer.js';
import { MoverRules, type Question, SeenGroup } from './mover-rules.js';
import { messageOf } from './probe.js';
import { unpack } from './requests.js';

const NEXT: Partial<Record<ShardValue, ShardValue>> = {
  pulling: 'installing',
  installing: 'claiming',
  claiming: 'serving',
  offered: 'absent',
};
const FOREIGN: readonly Input[] = [
  { type: 'timer', timer: 'election' },
  { type: 'persisted', upTo: 1 },
  messageOf('c', 'rsmRead', 1, new Uint8Array()),
];
const PATIENCE_MIN = 500 * MILLI;
const LIFE = 2;

interface Sent {
  readonly message: Outgoing;
  readonly at: number;
  /** A number: what a move asks its source. */
  readonly questions: readonly (Question | number)[];
  /** Undefined: it has ended. */
  office: MoverRules | undefined;
}

/** Its moves do what the drill says. */
class FuzzedMover extends Mover {
  advanced: (shard: number, move: ShardMove, host: MoveHost, now: number) => void = () => {};

  protected override makeMove(...parts: ConstructorParameters<typeof ShardMove>): ShardMove {
    const move = super.makeMove(...parts);
    move.advance = (now) => this.advanced(parts[0].shard, move, parts[3], now);
    return move;
  }
}

export class MoverFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #group = new SeenGroup();
  readonly #options: MoverOptions;
  readonly #mover: FuzzedMover;
  #office: MoverRules | undefined;
  readonly #network: Sent[] = [];
  /** Whom it may ask, by group; the controller's number is 0. */
  readonly #servers = new Map<number, readonly string[]>([[0, ['0a', '0b']]]);
  #now = 0;
  #correlation = LIFE * 2 ** 32;
  #patience = PATIENCE_MIN;
  /** When the content that has come is paid for, and until when clients count as present. */
  readonly #pace = { freeAt: 0, busyUntil: -1, operations: 0 };
  #isWoken = false;
  #proposed = 0;

  readonly moves: readonly Move[] = [
    [15, () => this.#turn()],
    [25, () => this.#turn(() => this.#end(true))],
    [5, () => this.#turn(() => this.#end(false))],
    [15, () => this.#apply()],
    [8, () => this.#serve()],
    [4, () => this.#changeOffice()],
    [2, () => this.#readdress()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#options = {
      controllers: this.#servers.get(0) ?? [],
      pollMicros: ground.oneOf(5, 100, 300) * MILLI,
      retryMicros: ground.oneOf(200, 500) * MILLI,
      movesMax: ground.oneOf(1, 1, 2),
      windowChunks: 3,
      bytesPerSecond: 1000,
      loadMicros: ground.oneOf(0, 200, 200) * MILLI,
      idleRate: ground.oneOf(0, 10),
    };
    const group = Object.assign(this.#group, { dropCopies: () => ground.did('drops copies') });
    const parts = [group as unknown as GroupMachine, this.#options] as const;
    this.#mover = new FuzzedMover(...parts, new (ground.part(LoadMeter))(...parts));
    this.#mover.advanced = (...all) => this.#advanced(...all);
    this.#mover.begin(LIFE, { send: (message) => this.#sent(message) }, () => {
      this.#isWoken = true;
    });
    this.#changeOffice();
  }

  check(): void {
    if (this.#office) this.#ground.same(this.#mover.isPressing(), this.#office.isPressing, 'haste');
  }

  #changeOffice(): void {
    if (this.#office === undefined) {
      this.#office = new MoverRules(this.#ground, this.#group, this.#options);
      this.#mover.elected();
    } else if (this.#ground.oneIn(2)) {
      this.#office = undefined;
      this.#mover.resigned();
      this.#ground.owes('drops copies');
    }
  }

  #readdress(): void {
    this.#servers.set(0, [`0a${this.#now}`, `0b${this.#now}`]);
    this.#mover.readdress(this.#servers.get(0) ?? []);
  }

  #serve(): void {
    for (const slot of this.#group.slots) slot.operations += this.#ground.oneOf(0, 1, 2, 9);
  }

  /** The group goes on, also by the entries of other leaders. */
  #apply(): void {
    const [ground, group] = [this.#ground, this.#group];
    if (!group.isSettled) {
      for (const { state } of group.slots) {
        if (ground.oneIn(2)) state.value = NEXT[state.value] ?? state.value;
      }
    } else if (ground.oneIn(this.#proposed > group.configuration.number ? 2 : 6)) {
      group.configuration = { number: Math.max(this.#proposed, group.configuration.number + 1) };
      group.isOutside = ground.oneIn(3);
      for (const slot of group.isOutside ? [] : group.slots) {
        const value = ground.oneOf('pulling', 'pulling', 'pulling', 'offered', 'serving');
        slot.state = { value, context: { peer: ground.oneOf(2, 2, 2, 3, 4) } };
      }
    }
  }

  /** A pause of one of its clients is over at once, in a further turn. */
  #turn(hear?: () => void): void {
    const ground = this.#ground;
    this.#now += ground.oneIn(60) ? 6 * SECOND : ground.oneOf(0, 0, 100, 100, 200) * MILLI;
    const take = (timer: string) => this.#take({ type: 'timer', timer });
    if (hear) hear();
    else if (ground.oneIn(2)) {
      take('work');
      for (const it of FOREIGN) ground.same(this.#mover.take(it, this.#now), false, 'taken');
    }
    const pauses = this.#drive();
    for (const timer of pauses) take(timer);
    if (pauses.length > 0) ground.same(this.#drive(), [], 'further pauses');
  }

  #take(input: Input): void {
    this.#ground.expect(this.#mover.take(input, this.#now), 'it takes what is for it');
  }

  #drive(): readonly string[] {
    const [ground, office] = [this.#ground, this.#office];
    const pauses: string[] = [];
    if (office === undefined) return pauses;
    office.driven(this.#now);
    const entries = this.#mover.drive(this.#now, {
      set: (timer, delay) => (timer === 'work' ? ground.did('sleeps', delay) : pauses.push(timer)),
      cancel: () => {},
    });
    const waits = !this.#group.isSettled && this.#waitMicros > 0;
    ground.owes('sleeps', Math.min(office.pollMicros, waits ? this.#waitMicros : SECOND));
    for (const it of entries.flatMap((it) => unpack(false, it).parts).map(decodeGroupCommand)) {
      if (it.type === 'configure') this.#proposed = it.configuration.number;
      ground.did('proposes', it.type, it.type === 'configure' ? this.#proposed : 'of a move');
    }
    return pauses;
  }

  get #waitMicros(): number {
    return Math.max(0, this.#pace.freeAt - this.#now);
  }

  #advanced(shard: number, move: ShardMove, host: MoveHost, now: number): void {
    const ground = this.#ground;
    ground.did('advances', shard, move.number, now, move.hasBegun);
    move.hasBegun = true;
    ground.same([host.now(), host.waitMicros()], [this.#now, this.#waitMicros], 'time and pace');
    if (ground.oneIn(5)) this.#tookContent(host);
    if (!ground.oneIn(8)) return;
    const { peer } = move.slot.state.context;
    const servers = this.#office?.serversOf(peer) ?? [];
    host.ask('read', Uint8Array.of(shard), (result) => ground.did('hands on', shard, result));
    if (servers.length === 0) return;
    this.#servers.set(peer, servers);
    ground.owes('asks', peer, shard);
  }

  /** A byte takes a millisecond, while clients have asked within 200. */
  #tookContent(host: MoveHost): void {
    const [pace, now, sizeBytes] = [this.#pace, this.#now, this.#ground.oneOf(30, 250)];
    if (pace.operations < this.#group.operationCount) pace.busyUntil = now + 200 * MILLI;
    pace.operations = this.#group.operationCount;
    if (now <= pace.busyUntil) pace.freeAt = now + this.#waitMicros + sizeBytes * MILLI;
    host.took(sizeBytes);
    this.#isWoken = false;
    host.propose([encodeDelete({ shard: 0, number: 0 })]);
    this.#ground.expect(this.#isWoken, 'it wakes for what a move proposes');
    this.#ground.owes('proposes delete of a move');
  }

  #sent(message: Outgoing): void {
    const { to, kind, correlation, timeoutMicros, payload } = message;
    const [gid, isRead] = [Number(to[0]), kind === 'rsmRead'];
    this.#ground.expect(this.#servers.get(gid)?.includes(to) === true, 'it asks present servers');
    const wanted = [++this.#correlation, this.#patience];
    this.#ground.same([correlation, timeoutMicros], wanted, "a request's number and time-out");
    const decode = isRead ? wire.decodeControllerQuery : wire.decodeControllerCommand;
    const { parts } = unpack(isRead, payload as Uint8Array);
    const questions = parts.map((it) => (gid === 0 ? decode(it) : (it[0] as number)));
    for (const it of questions) this.#ground.did('asks', gid, JSON.stringify(it));
    this.#network.push({ message, at: this.#now, questions, office: this.#office });
  }

  #end(isAnswered: boolean): void {
    const sent = this.#ground.takeOne(this.#network);
    if (sent === undefined) return;
    const { to, kind, correlation = 0 } = sent.message;
    const office = sent.office === this.#office ? sent.office : undefined;
    sent.office = undefined;
    if (this.#ground.oneIn(10)) this.#network.push(sent);
    if (isAnswered) {
      this.#patience = Math.max(PATIENCE_MIN, Math.floor(0.9 * this.#patience));
      this.#isWoken = true;
      const results = sent.questions.map((it) => office && this.#answer(it, office));
      this.#take(messageOf(to, 'rsmResult', correlation, encodeResults(results)));
      this.#ground.expect(this.#isWoken, 'it wakes for what an answer gives it to do');
      return;
    }
    if (office) {
      this.#patience = Math.min(10 * SECOND, Math.max(this.#patience, 2 * (this.#now - sent.at)));
      for (const it of sent.questions) this.#ground.owes('asks', to[0], JSON.stringify(it));
    }
    this.#take({ type: 'noReply', to, kind, correlation });
  }

  #answer(question: Question | number, office: MoverRules): Uint8Array | undefined {
    const ground = this.#ground;
    const result = ground.oneIn(8) ? undefined : Uint8Array.of(0);
    if (typeof question === 'number') ground.owes('hands on', question, result);
    else if (question.type === 'settled') office.reported(result && question.number);
    else if (question.type === 'servers') {
      const { gid } = question;
      const servers = result ? ground.some(2, (at) => `${gid}.${this.#now}.${at}`) : [];
      if (office.located(gid, servers)) this.#servers.set(gid, servers);
      return result && wire.encodeServers(servers);
    } else if (question.type === 'configuration') {
      const newest = this.#group.configuration.number + ground.oneOf(0, 0, 1, 4);
      const number = question.number === wire.NEWEST ? newest : question.number;
      const configuration = { number, owners: [], groups: [] };
      const found = {
        configuration,
        newest,
        complete: Math.max(0, newest - ground.oneOf(0, 1, 5)),
      };
      const isFound = result !== undefined && number <= newest;
      this.#isWoken = !office.found(question.number, isFound ? found : undefined, this.#now);
      if (isFound) return wire.encodeFound(found);
      return result && wire.encodeControllerError('unknownNumber', '');
    }
    return result;
  }
}
