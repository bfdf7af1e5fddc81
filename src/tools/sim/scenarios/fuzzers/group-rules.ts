/** A model of a group's shards, their stages and their times after each log entry. */
import type { Chunk, StepResult } from '../../../../../actors/shards/group-commands.js';
import type { ShardConfiguration } from '../../../../../machines/shards/configuration.js';
import type { ShardContext, ShardValue } from '../../../../../machines/shards/shard.js';
import { MILLI, SECOND } from '../fuzzer.js';
import { Probe } from '../raft/fuzzers/probe.js';
import { EPOCH, isNear } from './format-1-time.js';

export const GID = 1;

/** A shard's content: its time, and a state machine that is given what the real one must get. */
export interface Content {
  timeMicros: number;
  offsetMicros: number;
  readonly probe: Probe;
}

export interface Held {
  value: ShardValue;
  context: ShardContext;
  content?: Content | undefined;
  /** Bytes of a content that has come in part. */
  stagedBytes: number;
  operations: number;
}

const unixOf = (it: Omit<Content, 'probe'>): number => it.timeMicros + it.offsetMicros;

export class GroupRules {
  readonly shards: readonly Held[];
  readonly log = { index: 1, timeMicros: EPOCH, offsetMicros: 0 };
  configuration: ShardConfiguration;
  before: ShardConfiguration;
  hasDropped = false;

  constructor(length: number) {
    const context = { number: 0, peer: 0, copy: 0, chunks: 0 };
    this.shards = Array.from({ length }, () => {
      return { value: 'absent', context, stagedBytes: 0, operations: 0 };
    });
    this.configuration = { number: 0, owners: this.shards.map(() => 0), groups: [] };
    this.before = this.configuration;
  }

  #areAll(...values: readonly ShardValue[]): boolean {
    return this.shards.every(({ value }) => values.includes(value));
  }

  get isSettled(): boolean {
    return this.#areAll('absent', 'serving', 'deleting');
  }

  get isOutside(): boolean {
    return this.#areAll('absent', 'deleting') && !namesIt(this.configuration);
  }

  served(shard: number): Content | undefined {
    const { value = 'absent', content } = this.shards[shard] ?? {};
    return ['claiming', 'serving', 'offered'].includes(value) ? content : undefined;
  }

  get allServed(): readonly Content[] {
    return this.shards.flatMap((_, shard) => this.served(shard) ?? []);
  }

  /** One command may change all shards: they are here to stay, and have one time (J16). */
  get isWhole(): boolean {
    const isInStep = (it: Content, _: number, all: readonly Content[]) => {
      return it.offsetMicros === all[0]?.offsetMicros && unixOf(it) <= unixOf(this.log);
    };
    return this.#areAll('serving') && this.allServed.every(isInStep);
  }

  /** The log's time in that content, where it never goes back. */
  contextIn({ timeMicros, offsetMicros }: Content, laterMicros = 0) {
    const now = unixOf(this.log) + laterMicros - offsetMicros;
    return { index: this.log.index, timeMicros: Math.max(timeMicros, now), offsetMicros };
  }

  execute(content: Content, command?: Uint8Array): void {
    const context = this.contextIn(content);
    content.timeMicros = context.timeMicros;
    if (command === undefined) content.probe.advance(context);
    else content.probe.apply(command, context);
  }

  advance(): void {
    for (const content of this.allServed) this.#follow(content, Number.POSITIVE_INFINITY);
    this.#align();
    for (const content of this.allServed) this.execute(content);
  }

  /** A content that is a second ahead of the log, or that far behind, has known another clock. */
  #follow(content: Content, behindMax: number): void {
    const behind = unixOf(this.log) - unixOf(content);
    if (-SECOND < behind && behind <= behindMax) return;
    content.offsetMicros += MILLI * Math.floor(behind / MILLI);
  }

  #align(): void {
    const first = this.allServed[0]?.offsetMicros ?? 0;
    for (const it of this.allServed) if (isNear(it.offsetMicros, first)) it.offsetMicros = first;
  }

  configure(next: ShardConfiguration): StepResult {
    const ahead = next.number - this.configuration.number;
    const maySkip = ahead > 1 && this.isOutside && !namesIt(next);
    if (!maySkip && !(ahead === 1 && this.isSettled)) return 'over';
    if (next.owners.length !== this.shards.length) return 'invalid';
    for (const [shard, held] of this.shards.entries()) {
      const [from = 0, to = 0] = [this.configuration.owners[shard], next.owners[shard]];
      if (held.value === 'deleting') held.value = 'absent';
      if ((from === GID) === (to === GID)) continue;
      const peer = to === GID ? from : to;
      held.context = { number: next.number, peer, copy: 0, chunks: 0 };
      if (peer !== 0) held.value = to === GID ? 'pulling' : 'offered';
      else if (to !== GID) this.#drop(held, 'absent');
      else {
        held.value = 'serving';
        held.content = { timeMicros: 0, offsetMicros: 0, probe: new Probe() };
        this.#align();
      }
    }
    [this.before, this.configuration] = [this.configuration, next];
    return 'done';
  }

  #drop(held: Held, value: ShardValue): void {
    held.value = value;
    held.content = undefined;
    this.hasDropped = true;
  }

  /** The shard, if it is at such a stage of that configuration's move. */
  at(shard: number, number: number, ...values: readonly ShardValue[]): Held | undefined {
    const held = this.shards[shard];
    return held?.context.number === number && values.includes(held.value) ? held : undefined;
  }

  /** `content`: what the chunk is a part of. */
  chunk(shard: number, number: number, { copy, at, kind, bytes }: Chunk, content: Content): void {
    const held = this.at(shard, number, 'pulling', 'installing');
    if (held === undefined || copy < held.context.copy) return;
    if (at !== (copy === held.context.copy ? held.context.chunks : 0)) return;
    const isContent = kind.startsWith('content');
    held.context = { ...held.context, copy, chunks: at + 1 };
    held.stagedBytes = isContent ? bytes.length + (at > 0 ? held.stagedBytes : 0) : 0;
    held.content = isContent ? undefined : content;
    held.value = kind === 'entriesEnd' ? 'claiming' : 'installing';
    if (kind !== 'entriesEnd') return;
    if (content.timeMicros > 1) this.#follow(content, 60 * SECOND);
    this.#align();
  }

  freeze(shard: number, number: number): StepResult {
    const held = this.at(shard, number, 'offered');
    if (held?.content) this.execute(held.content);
    if (held) held.value = 'frozen';
    return this.stageOf(shard, number);
  }

  delete(shard: number, number: number): StepResult {
    const held = this.at(shard, number, 'frozen');
    if (held) this.#drop(held, 'deleting');
    const stage = this.stageOf(shard, number);
    return stage === 'over' ? 'done' : stage;
  }

  /** Whether the shard is frozen for that configuration, will be, or has been. */
  stageOf(shard: number, number: number): StepResult {
    const held = this.shards[shard];
    const current = this.configuration.number;
    if (held === undefined) return 'invalid';
    if (number !== current) return number > current ? 'notYet' : 'over';
    if (held.context.number !== number || held.value === 'deleting') return 'over';
    return held.value === 'frozen' ? 'done' : 'notYet';
  }

  /** Where it sends those who ask for a shard that it does not serve. */
  hintOf(shard: number) {
    const held = this.shards[shard];
    if (held === undefined || held.value === 'absent') return undefined;
    return { gid: held.context.peer, isNew: !['pulling', 'installing'].includes(held.value) };
  }
}

function namesIt({ groups }: ShardConfiguration): boolean {
  return groups.some(({ gid }) => gid === GID);
}
