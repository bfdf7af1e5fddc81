/**
 * Fuzzes a group's state machine by playing its log. Shards arrive from groups with different
 * clocks and leave again. The steps of a move arrive early, twice and late.
 */
import type { Replicated } from '../../../../../actors/rsm/replicated.js';
import { decodeAnswer, encodeCommand, encodeQueries } from '../../../../../actors/rsm/wire.js';
import * as wire from '../../../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../../../actors/shards/group-machine.js';
import { replay } from '../../../../../actors/shards/shard-copy.js';
import { type Fuzzer, type Ground, MILLI, type Move, SECOND } from '../fuzzer.js';
import { joined, Probe, probed, probeOf, stateOf, TIMED } from '../raft/fuzzers/probe.js';
import { checkNonsense, checkReports, checkShards } from './group-checks.js';
import { type Content, GID, GroupRules } from './group-rules.js';

const KINDS = ['content', 'contentEnd', 'entries', 'entriesEnd'] as const;
/** The memory of such a piece of a snapshot is given back. */
const LARGE_BYTES = 4096;

type Of = wire.ShardInConfiguration;

export class GroupFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #rules: GroupRules;
  readonly #pieces: readonly number[];
  #machine: GroupMachine;
  #spare: GroupMachine;
  /** Copies that other groups have made, and those that they have taken, by shard. */
  readonly #coming = new Map<string, readonly [Content, Uint8Array]>();
  readonly #going = new Map<number, readonly [wire.NextChunk, Replicated]>();

  readonly moves: readonly Move[] = [
    [8, () => this.#configure()],
    [25, () => this.#goOn()],
    [12, () => this.#stepAnyhow()],
    [8, () => this.#operate(this.#anyShard())],
    [8, () => this.#ask(this.#anyShard())],
    [3, () => this.#advance()],
    [8, () => checkReports(this.#ground, this.#machine, this.#rules)],
    [3, () => this.#restore()],
    [1, () => this.#resign()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    this.#rules = new GroupRules(ground.oneOf(1, 2, 2, 3));
    this.#pieces = ground.some(2, () => ground.near(10, 10, LARGE_BYTES));
    [this.#machine, this.#spare] = [this.#make(), this.#make()];
  }

  check(): void {
    checkShards(this.#ground, this.#machine, this.#rules);
    this.#rules.log.index++;
    this.#rules.log.timeMicros += this.#ground.oneIn(8) ? SECOND / 4 : 0;
  }

  finish(): void {
    if (!this.#ground.oneIn(4)) return;
    checkNonsense(this.#ground, [this.#machine, this.#make(4)], this.#rules);
  }

  #make(shards = this.#rules.shards.length): GroupMachine {
    const create = (shard: number, count: number) => {
      this.#ground.expect(shard < shards && count === shards, 'a content is told its place');
      return new Probe(this.#pieces);
    };
    const Machine = this.#ground.part(GroupMachine);
    return new Machine({ gid: GID, shards, sessionTtlMicros: 3600 * SECOND, create });
  }

  #anyShard(): number {
    const { length } = this.#rules.shards;
    return this.#ground.oneIn(20) ? length : this.#ground.random.below(length);
  }

  #step(command: Uint8Array, wanted: wire.StepResult): wire.Chunk | wire.StepResult {
    const result = this.#machine.apply(command, this.#rules.log);
    this.#ground.same(wire.decodeStepResult(result), wanted, `the answer to step ${command[0]}`);
    command.fill(0xff);
    return wire.decodePulled(result);
  }

  #configure(): void {
    const [ground, rules] = [this.#ground, this.#rules];
    const number = Math.max(0, rules.configuration.number + ground.oneOf(1, 1, 1, 1, 0, -1, 3));
    const gids = ground.oneOf<readonly number[]>([], [1], [1], [2], [1, 2], [1, 2], [2, 3]);
    const groups = gids.map((gid) => ({ gid, servers: [`${gid}.${number}`], weight: 1 }));
    const owners = rules.shards.map(() => (gids.length > 0 ? ground.oneOf(...gids) : 0));
    const next = { number, owners: ground.oneIn(20) ? owners.slice(1) : owners, groups };
    this.#step(wire.encodeConfigure(next), rules.configure(next));
  }

  /** The next step of a shard's move. */
  #goOn(): void {
    const shard = this.#anyShard();
    const { value, context } = this.#rules.shards[shard] ?? {};
    if (context === undefined) return;
    const of = { shard, number: context.number };
    if (value === 'claiming') this.#sourceDeleted(of);
    else if (value === 'frozen') this.#delete(of);
    else if (value !== 'offered') this.#chunk(of, context.copy || 1, context.chunks);
    else if (this.#going.has(shard)) this.#freeze(of);
    else this.#pull(of);
  }

  #stepAnyhow(): void {
    const ground = this.#ground;
    const shard = this.#anyShard();
    const of = { shard, number: Math.max(0, ground.near(this.#rules.configuration.number)) };
    ground.oneOf(
      () => this.#chunk(of, ground.oneOf(1, 2, 3), ground.oneOf(0, 0, 1, 2, 3)),
      () => this.#chunk(of, ground.oneOf(1, 2, 3), 0),
      () => this.#sourceDeleted(of),
      () => this.#pull(of),
      () => this.#freeze(of),
      () => this.#delete(of),
    )();
  }

  #chunk(of: Of, copy: number, at: number): void {
    const key = `${of.shard}.${of.number}.${copy}`;
    const [content, state] = this.#coming.get(key) ?? this.#drawContent();
    this.#coming.set(key, [content, state]);
    const bytes = [state.subarray(0, 20), state.subarray(20)][at] ?? new Uint8Array();
    const chunk = { copy, at, kind: KINDS[at] ?? 'entriesEnd', bytes };
    this.#rules.chunk(of.shard, of.number, chunk, content);
    this.#step(joined(wire.encodeChunk(of, chunk)), this.#ifKnown(of));
  }

  #ifKnown({ shard }: Of): wire.StepResult {
    return shard < this.#rules.shards.length ? 'done' : 'invalid';
  }

  #drawContent(): readonly [Content, Uint8Array] {
    const [ground, { log }] = [this.#ground, this.#rules];
    const off = ground.oneOf(0, 0, 0, 500, 1000, -3000) * MILLI;
    const ahead = ground.near(0, SECOND / 2, SECOND, 5 * SECOND, -60 * SECOND);
    const content = probed(this.#pieces);
    content.shift(log.offsetMicros + off);
    content.advanceTo(ground.oneIn(10) ? ground.oneOf(0, 1) : log.timeMicros - off + ahead);
    probeOf(content).fold = log.index;
    const { timeMicros, offsetMicros } = content;
    return [{ timeMicros, offsetMicros, probe: probeOf(content) }, joined(content.snapshot())];
  }

  #sourceDeleted(of: Of): void {
    const held = this.#rules.at(of.shard, of.number, 'claiming');
    if (held) held.value = 'serving';
    this.#step(wire.encodeSourceDeleted(of), this.#ifKnown(of));
  }

  #delete(of: Of): void {
    if (this.#rules.at(of.shard, of.number, 'frozen')) this.#going.delete(of.shard);
    this.#step(wire.encodeDelete(of), this.#rules.delete(of.shard, of.number));
  }

  #read(query: Uint8Array, laterMicros = 0): Uint8Array | undefined {
    const { log } = this.#rules;
    return this.#machine.read(query, { ...log, nowMicros: log.timeMicros + laterMicros });
  }

  #pulled(of: Of, wanted: wire.WantedChunk): wire.Chunk | wire.StepResult {
    return wire.decodePulled(this.#read(wire.encodePull(of, wanted)) ?? new Uint8Array());
  }

  /** All that there is of a new copy. */
  #pull(of: Of): void {
    const isThere = this.#rules.at(of.shard, of.number, 'offered', 'frozen') !== undefined;
    const content = probed(this.#pieces);
    const sink = content.beginRestore(0);
    for (let wanted = { copy: 0, at: 0, isContent: true }; wanted.at < 10; ) {
      const chunk = this.#pulled(of, wanted);
      const answer = isThere ? wanted.at : this.#rules.stageOf(of.shard, of.number);
      this.#ground.same(typeof chunk === 'string' ? chunk : chunk.at, answer, 'what is pulled');
      if (typeof chunk === 'string') return;
      wanted = { copy: chunk.copy, at: chunk.at + 1, isContent: chunk.kind === 'content' };
      this.#going.set(of.shard, [wanted, content]);
      if (chunk.kind.startsWith('entries')) break;
      sink.take(chunk.bytes);
    }
    sink.end();
  }

  /** Who has a copy is told the rest of it. */
  #freeze(of: Of): void {
    const [next = { copy: 1, at: 0 }, copy] = this.#going.get(of.shard) ?? [];
    const result = this.#rules.freeze(of.shard, of.number);
    // An entry of an older log names no copy.
    const isOld = this.#ground.oneIn(10);
    const rest = this.#step(wire.encodeFreeze(of, next).slice(0, isOld ? -12 : undefined), result);
    const content = this.#machine.slots[of.shard]?.content;
    if (result !== 'done' || content === undefined) return;
    this.#going.delete(of.shard);
    const hasRest = !isOld && copy?.offsetMicros === content.offsetMicros;
    this.#ground.same(typeof rest !== 'string', hasRest, 'whether the rest comes');
    if (typeof rest === 'string' || copy === undefined) return;
    replay(copy, rest.bytes);
    this.#ground.same([rest.kind, stateOf(copy)], ['entriesEnd', stateOf(content)], 'the copy');
  }

  /** A copy ends when something is executed in a content that has another offset. */
  #executedIn(shard: number): void {
    const [served, copy] = [this.#rules.served(shard), this.#going.get(shard)?.[1]];
    if (served && served.offsetMicros !== copy?.offsetMicros) this.#going.delete(shard);
  }

  #resign(): void {
    this.#machine.dropCopies();
    this.#checkCopiesGone();
  }

  #checkCopiesGone(): void {
    for (const [shard, [next]] of this.#going) {
      const of = { shard, number: this.#rules.configuration.number };
      this.#ground.same(this.#pulled(of, { ...next, isContent: false }), 'over', 'an old copy');
    }
    this.#going.clear();
  }

  #advance(): void {
    const rules = this.#rules;
    const by = this.#ground.oneOf(0, 0, 0, 1, -1, 100) * SECOND;
    for (const it of [rules.log, ...rules.allServed]) it.offsetMicros += by;
    this.#machine.clockSet(by);
    // As in a log of the time before shards had offsets of their own.
    if (this.#ground.oneIn(5)) rules.log.offsetMicros -= this.#ground.oneOf(500, 1000) * MILLI;
    this.#machine.advance(rules.log);
    rules.advance();
    for (const shard of rules.shards.keys()) this.#executedIn(shard);
  }

  #operate(shard: number): void {
    const rules = this.#rules;
    const command = Uint8Array.of(rules.log.index % 100);
    const entry = wire.encodeOperate(shard, encodeCommand([command]));
    const probe = this.#judge(shard, this.#machine.apply(entry, rules.log), [command]);
    const content = rules.served(shard);
    if (probe === undefined || content === undefined) return;
    rules.execute(content, command);
    this.#executedIn(shard);
    probe.due = this.#ground.oneIn(4) ? 0 : content.timeMicros + this.#ground.oneOf(1, 9) * SECOND;
    content.probe.due = probe.due;
  }

  #ask(shard: number): void {
    const later = this.#ground.oneOf(0, 2 * SECOND);
    const queries = [Uint8Array.of(1), Uint8Array.of(TIMED)];
    const answer = this.#read(wire.encodeAsk(shard, encodeQueries(queries)), later);
    const content = this.#rules.served(shard);
    const nowMicros = content && this.#rules.contextIn(content, later).timeMicros;
    if (answer === undefined || content?.probe.isDueAt(nowMicros ?? 0)) {
      this.#ground.expect(!answer && !!content?.probe.isDueAt(nowMicros ?? 0), 'what is due waits');
    } else this.#judge(shard, answer, queries, nowMicros);
  }

  /** Returns the state machine that has answered. */
  #judge(shard: number, bytes: Uint8Array, results: Uint8Array[], nowMicros?: number) {
    const [ground, rules] = [this.#ground, this.#rules];
    const [answer, held, content] = [decodeAnswer(bytes), rules.shards[shard], rules.served(shard)];
    if (held === undefined || content === undefined) {
      const hint = answer.status === 'misrouted' && wire.elsewhereIn(answer.leader);
      ground.same(hint, rules.hintOf(shard), 'where it sends a client');
      return undefined;
    }
    ground.same(answer, { status: 'done', results }, 'its answer');
    held.operations += results.length;
    const probe = this.#machine.slots[shard]?.content?.machine as Probe;
    const { whole, ...context } = probe.calls.pop()?.[1] ?? {};
    ground.same(context, { ...rules.contextIn(content), nowMicros }, 'the time in a shard');
    const place = whole?.findIndex(({ machine }) => machine === probe);
    ground.same(place, rules.isWhole ? shard : undefined, 'its place among all');
    return probe;
  }

  #restore(): void {
    const ground = this.#ground;
    const chunks: Iterator<Uint8Array, unknown, unknown> = this.#machine
      .snapshot()
      [Symbol.iterator]();
    const pieces: Uint8Array[] = [];
    for (let it = chunks.next(); !it.done; it = chunks.next(it.value)) pieces.push(it.value);
    const large = this.#pieces.filter((size) => size >= LARGE_BYTES).length;
    for (const slot of this.#machine.slots) {
      if (slot.content) ground.same(probeOf(slot.content).reusedCount, large, 'what is reused');
    }
    // What stands behind the last shard is passed over.
    if (ground.oneIn(4)) pieces.push(new Uint8Array(40));
    if (ground.oneIn(2)) [this.#machine, this.#spare] = [this.#spare, this.#machine];
    if (ground.oneIn(2)) this.#machine.restore(joined(pieces));
    else {
      const sink = this.#machine.beginRestore();
      for (const piece of ground.cut(joined(pieces))) sink.take(piece);
      sink.end();
    }
    for (const it of [...this.#rules.shards, ...this.#machine.slots]) it.operations = 0;
    this.#rules.hasDropped = false;
    this.#checkCopiesGone();
  }
}
