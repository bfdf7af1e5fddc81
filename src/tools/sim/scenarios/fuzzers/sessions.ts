/**
 * Compares the replicated state with a simple model of sessions. Every version must interpret a log
 * identically, so the checks are exact, down to session expiry times and snapshot bytes.
 */
import { ByteWriter } from '../../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../../actors/codec/fields.js';
import type { LogTime } from '../../../../../actors/rsm/log-time.js';
import { Replicated, SESSION_WINDOW } from '../../../../../actors/rsm/replicated.js';
import { Sessions } from '../../../../../actors/rsm/sessions.js';
import * as wire from '../../../../../actors/rsm/wire.js';
import { Broken, type Fuzzer, type Ground, type Move, SECOND } from '../fuzzer.js';
import { joined, Probe, probed, probeOf } from '../raft/fuzzers/probe.js';
import { AWAY_MAX, afterClock, EPOCH } from './format-1-time.js';

const TTL = 16 * SECOND;

interface Session {
  readonly id: number;
  readonly used: number;
  readonly first: number;
  readonly replies: (readonly [sequence: number, reply: Uint8Array])[];
}

/** What an entry must come to: the answer, and the calls of the state machine. */
type Effect = readonly [answer: wire.BatchAnswer, calls: readonly string[]];

const ONLY_TIME: Effect = [{ status: 'done', results: [] }, ['advance']];

/** There is a session for every client: one small reply takes a string, and no table. */
class LeanSessions extends Sessions {
  override keep(...[session, sequence, bytes]: Parameters<Sessions['keep']>): void {
    const isOnly = session.reply === undefined && !session.more?.size;
    super.keep(session, sequence, bytes);
    const isLean = !session.more && (typeof session.reply === 'string') === bytes.length <= 64;
    if (isOnly && !isLean) throw new Broken('a session takes more memory than it needs');
  }
}

export class SessionsFuzzer implements Fuzzer {
  readonly #ground: Ground;
  #state: Replicated;
  /** It has an older state, until it restores a snapshot. */
  #spare: Replicated;
  /** In the order of their last use. */
  #sessions: Session[] = [];
  #time: LogTime = { timeMicros: 0, offsetMicros: 0 };
  #sweepAt = 0;
  #opened = 0;
  #index = 0;

  readonly moves: readonly Move[] = [
    [4, () => this.#open()],
    [30, () => this.#batch()],
    [2, () => this.#apply(wire.encodeTime(), () => ONLY_TIME)],
    [1, () => this.#ground.same(this.#state.apply(++this.#index, null, true), undefined, 'none')],
    [3, () => this.#readClock()],
    [3, () => this.#restore()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const pieces = ground.some(2, () => 10);
    const make = () => new Replicated(new Probe(pieces), new LeanSessions(TTL));
    [this.#state, this.#spare] = [make(), make()];
    if (ground.oneIn(2)) this.#readClock();
  }

  check(): void {
    const { timeMicros, offsetMicros, lastApplied, sessionCount } = this.#state;
    const { shiftedMicros, openCount } = probeOf(this.#state);
    this.#ground.same(
      [{ timeMicros, offsetMicros }, shiftedMicros, lastApplied, sessionCount, openCount],
      [this.#time, offsetMicros, this.#index, this.#sessions.length, 0],
      'time, offset, index, sessions and open snapshots',
    );
  }

  /** What nobody of this version has written. */
  finish(): void {
    const state = this.#state.snapshot();
    if (!(state instanceof Uint8Array)) state[Symbol.iterator]().return?.();
    this.check();
    if (!this.#ground.oneIn(20)) return;
    const commands = [[2 ** 53, Uint8Array.of(1)]] as const;
    const empty = wire.encodeCommand([]).length;
    const largest = new Uint8Array(wire.SHARD_COMMAND_BYTES_MAX + empty + 1);
    largest.set(wire.encodeTime());
    wire.checkEntry(largest.subarray(0, -1));
    const attempts = [
      () => this.#state.restore(1, joined(this.#state.snapshot()).with(0, 9)),
      () => probed().beginRestore(1).end(),
      () => probed().apply(1, wire.encodeClock(EPOCH, 0), true, EPOCH),
      () => wire.checkEntry(wire.encodeClock(EPOCH, 0)),
      () => probed().apply(1, wire.encodeClock(EPOCH, 0).with(0, 99), true),
      () => wire.checkEntry(wire.encodeCommands({ session: 1, first: 2 ** 53 - 1, commands })),
      () => wire.checkEntry(largest),
      () => wire.decodeAnswer(wire.encodeRefused('busy', null).with(0, 99)),
      () => wire.decodeSession(undefined),
    ];
    for (const [at, it] of attempts.entries()) {
      this.#ground.refuses(MalformedMessage, it, `nonsense of kind ${at}`);
    }
  }

  #apply(entry: Uint8Array, effectOf: () => Effect, isOuter = this.#ground.oneIn(4)): void {
    const ground = this.#ground;
    const time = Math.max(1, this.#time.timeMicros + ground.oneOf(-1, 0, 0, 0.5, 1, 3) * SECOND);
    wire.stamp(entry, 0, isOuter ? 0 : time);
    const [isAsking, whole] = [!ground.oneIn(4), ground.oneOf(undefined, [])];
    const index = ++this.#index;
    const answer = this.#state.apply(index, entry, isAsking, isOuter ? time : undefined, whole);
    this.#passTo(time);
    const [wanted, calls] = effectOf();
    ground.same(answer && wire.decodeAnswer(answer), isAsking ? wanted : undefined, 'the answer');
    const given = calls.map((call) => [call, { index, ...this.#time, whole }]);
    ground.same(probeOf(this.#state).calls.splice(0), given, 'what is executed');
  }

  #passTo(micros: number): void {
    const timeMicros = Math.max(micros, this.#time.timeMicros);
    this.#time = { ...this.#time, timeMicros };
    if (timeMicros < this.#sweepAt) return;
    this.#sweepAt = timeMicros + TTL / 16;
    this.#sessions = this.#sessions.filter(({ used }) => timeMicros - used < TTL);
  }

  #open(): void {
    this.#apply(wire.encodeOpenSession(), () => {
      const id = ++this.#opened;
      this.#sessions.push({ id, used: this.#time.timeMicros, first: 1, replies: [] });
      return [{ status: 'done', results: [wire.encodeSession(id)] }, ['advance']];
    });
  }

  #batch(): void {
    const ground = this.#ground;
    const any = { id: ground.oneOf(0, ground.random.below(this.#opened + 2)), first: 1 };
    const known = ground.oneOf(any, ...this.#sessions, ...this.#sessions);
    const first = Math.max(1, known.first + ground.oneOf(-2, 0, 0, 0, 1, 2, 5));
    const commands = ground.some(4, () => {
      const ahead = ground.oneIn(20) ? ground.near(SESSION_WINDOW) : ground.random.below(8);
      const bytes = new Uint8Array(ground.oneOf(0, 1, 2, 2, 2, 64, 65));
      return [first + ahead, bytes.fill(1, ground.random.below(3))] as const;
    });
    const batch = { session: known.id, first, commands };
    this.#apply(wire.encodeCommands(batch), () => this.#execute(batch));
  }

  #execute({ session: id, first: said, commands }: wire.CommandBatch): Effect {
    const old = this.#sessions.find((it) => it.id === id);
    if (id > 0 && old === undefined) return [{ status: 'expired', leader: null }, ['advance']];
    const first = Math.max(said, old?.first ?? 0);
    const replies = old?.replies.filter(([sequence]) => sequence >= first) ?? [];
    this.#sessions = this.#sessions.filter((it) => it !== old);
    if (old) this.#sessions.push({ id, used: this.#time.timeMicros, first, replies });
    const calls = commands.length === 0 ? ['advance'] : [];
    const results = commands.map(([sequence, bytes]) => {
      const known = replies.find(([it]) => it === sequence);
      const isOutside = sequence < first || sequence - first >= SESSION_WINDOW;
      if (old && (known || isOutside)) return known?.[1];
      calls.push('apply');
      replies.push([sequence, bytes]);
      return bytes;
    });
    return [{ status: 'done', results }, calls];
  }

  #readClock(): void {
    const ground = this.#ground;
    const { timeMicros, offsetMicros } = this.#time;
    const off = ground.near(0, SECOND / 2, SECOND, -SECOND, -5 * SECOND, AWAY_MAX, 2 * AWAY_MAX);
    const unix = Math.max(EPOCH, timeMicros + offsetMicros) + off;
    const awayMax = ground.oneOf(0, 0, AWAY_MAX);
    const effectOf = (): Effect => {
      this.#time = afterClock(this.#time, unix, awayMax);
      this.#passTo(0);
      return ONLY_TIME;
    };
    this.#apply(wire.encodeClock(unix, awayMax), effectOf, false);
  }

  #restore(): void {
    const bytes = joined(this.#state.snapshot());
    this.#ground.same(bytes, this.#snapshot(), 'the snapshot');
    [this.#state, this.#spare] = [this.#spare, this.#state];
    if (this.#ground.oneIn(2)) this.#state.restore(this.#index, bytes);
    else {
      const sink = this.#state.beginRestore(this.#index);
      for (const piece of this.#ground.cut(bytes)) sink.take(piece);
      sink.end();
    }
    bytes.fill(0xff);
    this.#ground.same(probeOf(this.#state).fold, probeOf(this.#spare).fold, 'what is restored');
  }

  #snapshot(): Uint8Array {
    const { timeMicros, offsetMicros } = this.#time;
    const writer = new ByteWriter().u8(offsetMicros === 0 ? 1 : 2).number(timeMicros);
    if (offsetMicros !== 0) writer.number(offsetMicros);
    writer.number(this.#opened + 1).number(this.#sweepAt);
    writer.u32(this.#sessions.length);
    for (const { id, used, first, replies } of this.#sessions) {
      writer.number(id).number(used).number(first).u32(replies.length);
      for (const [at, reply] of replies.sort(([a], [b]) => a - b)) writer.number(at).bytes(reply);
    }
    return writer.raw(joined(this.#state.machine.snapshot())).finish();
  }
}
