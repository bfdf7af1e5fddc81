/** Checks a group leader's controller queries, proposals and shard moves in each turn. */
import {
  type ControllerCommand,
  type ControllerQuery,
  type Found,
  NEWEST,
} from '../../../../actors/shards/controller-commands.js';
import type { MoverOptions } from '../../../../actors/shards/mover.js';
import type { ShardValue } from '../../../../machines/shards/shard.js';
import { type Ground, MILLI, SECOND, sumOf } from './fuzzer.js';

/** What a mover sees of its group; the drill sets it. */
export class SeenGroup {
  readonly gid = 1;
  configuration = { number: 0 };
  isOutside = true;
  readonly slots = [0, 1, 2, 3].map(() => {
    return { state: { value: 'absent' as ShardValue, context: { peer: 0 } }, operations: 0 };
  });

  get isSettled(): boolean {
    return this.slots.every(({ state }) => ['absent', 'serving'].includes(state.value));
  }

  get settled(): number {
    return this.configuration.number - Number(!this.isSettled);
  }

  get operationCount(): number {
    return sumOf(this.slots.map(({ operations }) => operations));
  }

  /** Nobody knows where group 4 is. */
  serversOf(gid: number): readonly string[] {
    return gid === 4 ? [] : [`${gid}a`, `${gid}b`];
  }
}

export type Question = ControllerCommand | ControllerQuery;

/** The rules of one office: a new leader knows nothing but the group's state. */
export class MoverRules {
  readonly #ground: Ground;
  readonly #group: SeenGroup;
  readonly #options: MoverOptions;
  /** While it asks for a configuration: the number of the one that the group had then. */
  #looksBehind: number | undefined;
  #pollAt = 0;
  #next = { number: 0, proposeAt: 0 };
  #reported = -1;
  #isReporting = false;
  #measured: { number: number; at: number; counts: readonly number[] } | undefined;
  /** Shards whose moves have begun, each with its configuration. */
  readonly #begun = new Map<number, number>();
  readonly #sources = new Map<number, { askAt: number; servers?: readonly string[] }>();

  constructor(ground: Ground, group: SeenGroup, options: MoverOptions) {
    this.#ground = ground;
    this.#group = group;
    this.#options = options;
  }

  get isPressing(): boolean {
    return !this.#group.isSettled || this.#owesReport;
  }

  get #owesReport(): boolean {
    return !this.#isReporting && this.#reported < this.#group.settled;
  }

  get pollMicros(): number {
    const { pollMicros } = this.#options;
    return this.#group.configuration.number > 0 ? pollMicros : Math.min(pollMicros, 10 * MILLI);
  }

  serversOf(gid: number): readonly string[] {
    return this.#sources.get(gid)?.servers ?? this.#group.serversOf(gid);
  }

  #ask(question: Question): void {
    this.#ground.owes('asks 0', JSON.stringify(question));
  }

  driven(now: number): void {
    const { gid, isSettled, settled } = this.#group;
    if (isSettled) this.#follow(now);
    else this.#move(now);
    if (this.#owesReport && settled > 0) {
      this.#isReporting = true;
      this.#ask({ type: 'settled', gid, number: settled });
    }
    if (isSettled && this.#options.loadMicros > 0) this.#measure(now);
    else this.#measured = undefined;
  }

  #follow(now: number): void {
    const { number } = this.#group.configuration;
    this.#sources.clear();
    if (this.#next.number > number) {
      if (now < this.#next.proposeAt) return;
      this.#next.proposeAt = now + this.#options.retryMicros;
      this.#ground.owes('proposes configure', this.#next.number);
    } else if (this.#looksBehind === undefined && now >= this.#pollAt) {
      this.#looksBehind = number;
      this.#ask({ type: 'configuration', number: this.#group.isOutside ? NEWEST : number + 1 });
    }
  }

  /** Returns whether that gives it something to do. */
  found(asked: number, found: Omit<Found, 'ok'> | undefined, now: number): boolean {
    const least = (this.#looksBehind ?? 0) + 1;
    const isThere = found !== undefined && found.newest >= least;
    const number = isThere && asked === NEWEST ? Math.max(least, found.complete) : asked;
    if (isThere && found.configuration.number !== number) {
      this.#ask({ type: 'configuration', number });
      return true;
    }
    this.#looksBehind = undefined;
    if (isThere) this.#next = { number, proposeAt: 0 };
    else this.#pollAt = now + this.pollMicros;
    return isThere;
  }

  /** Undefined: the controller may not have heard it. */
  reported(number: number | undefined): void {
    this.#isReporting = false;
    this.#reported = number ?? this.#reported;
  }

  /** Returns whether it goes by them. */
  located(gid: number, servers: readonly string[]): boolean {
    const source = servers.length > 0 ? this.#sources.get(gid) : undefined;
    if (source) source.servers = servers;
    return source !== undefined;
  }

  /** Moves that have begun go on; others begin, in order, while their source has room. */
  #move(now: number): void {
    const { number } = this.#group.configuration;
    const { retryMicros, movesMax } = this.#options;
    const coming = this.#group.slots
      .map(({ state }, shard) => ({ shard, value: state.value, gid: state.context.peer }))
      .filter(({ value }) => ['pulling', 'installing', 'claiming'].includes(value));
    const runs = (it: (typeof coming)[number]) => {
      return it.value !== 'pulling' || this.#begun.get(it.shard) === number;
    };
    for (const move of coming) {
      const { shard, gid } = move;
      const source = this.#sources.get(gid) ?? { askAt: now + retryMicros };
      this.#sources.set(gid, source);
      if (now >= source.askAt) {
        source.askAt = now + retryMicros;
        this.#ask({ type: 'servers', gid });
      }
      const taking = coming.filter((it) => it.gid === gid && it.value !== 'claiming' && runs(it));
      if (!runs(move) && taking.length >= movesMax) continue;
      this.#ground.owes('advances', shard, number, now, this.#begun.get(shard) === number);
      this.#begun.set(shard, number);
    }
  }

  /** Load is told for whole periods in which it led and the configuration stood. */
  #measure(now: number): void {
    const { gid, slots, settled: number } = this.#group;
    const { loadMicros, idleRate } = this.#options;
    const counts = slots.map(({ operations }) => operations);
    const last = this.#measured;
    if (last?.number === number) {
      if (now - last.at < loadMicros) return;
      const rates = counts.flatMap((count, shard) => {
        const rate = Math.round(((count - (last.counts[shard] ?? 0)) * SECOND) / (now - last.at));
        return rate >= Math.max(1, idleRate) ? [[shard, rate] as const] : [];
      });
      this.#ask({ type: 'load', gid, number, rates });
    }
    this.#measured = { number, at: now, counts };
  }
}
