/** Checks what a shard move must request and propose, given its replies and the committed log. */
import type { Chunk, StepResult } from '../../../../actors/shards/group-commands.js';
import type { ShardState } from '../../../../machines/shards/shard.js';
import { type Ground, SECOND } from './fuzzer.js';

export const RETRY = SECOND;
export const SHORT_BYTES = 64 * 1024;

/** What the source is asked. */
export interface Question {
  readonly type: 'begin' | 'content' | 'rest' | 'freeze' | 'delete';
  readonly copy: number;
  readonly at: number;
}

/** A copy as far as it has come. */
function newCopy(id: number) {
  return {
    id,
    asked: 1,
    /** Its chunks that were proposed, and those that wait for one before them. */
    proposed: 0,
    early: [] as Chunk[],
    isWhole: false,
    isEnded: false,
    /** The sizes of the chunks behind the content, and how long the short ones took. */
    rounds: [] as number[],
    times: [] as number[],
  };
}

export class MoveRules {
  readonly #ground: Ground;
  readonly #slot: { readonly state: ShardState };
  readonly window: number;
  now = SECOND;
  /** The group has taken as much content as it may for now. */
  isPaced = false;
  readonly open: Question[] = [];
  #copy = newCopy(0);
  #restsUntil = 0;
  #progress = { applied: -1, at: 0 };
  #roundAt = 0;
  #isFrozen = false;

  constructor(ground: Ground, slot: { readonly state: ShardState }) {
    this.#ground = ground;
    this.#slot = slot;
    this.window = ground.oneOf(1, 3, 5);
  }

  advanced(): void {
    if (this.#slot.state.value === 'claiming') this.#askOnce('delete', 0, 0);
    else if (this.#copy.id === 0) this.#askOnce('begin', 0, 0);
    else this.#goOn();
  }

  /** `answer` is undefined when none came. */
  answered({ type, copy }: Question, answer: Chunk | StepResult | undefined): void {
    const chunk = typeof answer === 'object' ? answer : undefined;
    if (type === 'content' || type === 'rest') {
      if (chunk) this.#came(chunk);
      if (answer !== 'over' || copy !== this.#copy.id) return;
      this.#copy = newCopy(0);
      this.#restsUntil = this.now + RETRY / 20;
    } else if (!chunk && answer !== 'done') this.#restsUntil = this.now + RETRY / 20;
    else if (type === 'delete') {
      this.#ground.owes('proposes sourceDeleted');
      this.#restsUntil = this.now + RETRY;
    } else if (type === 'freeze') {
      this.#isFrozen = true;
      if (chunk) this.#came(chunk);
      else this.#askForRest();
    } else if (chunk) {
      this.#copy = newCopy(chunk.copy);
      this.#progress.at = this.now;
      this.#came(chunk);
      this.#goOn();
    }
  }

  #ask(type: Question['type'], copy: number, at: number): void {
    this.#ground.owes('asks', type, copy, at);
    this.open.push({ type, copy, at });
  }

  get #waits(): boolean {
    return this.open.some(({ type }) => type !== 'content');
  }

  #askOnce(type: Question['type'], copy: number, at: number): void {
    if (!this.#waits && this.now >= this.#restsUntil) this.#ask(type, copy, at);
  }

  #askForRest(): void {
    this.#roundAt = this.now;
    this.#ask('rest', this.#copy.id, this.#copy.proposed);
  }

  #goOn(): void {
    const [copy, { context }] = [this.#copy, this.#slot.state];
    const applied = context.copy === copy.id ? context.chunks : 0;
    if (this.#isStuck(applied)) {
      Object.assign(copy, { asked: applied, proposed: applied, early: [], isEnded: false });
    }
    while (!copy.isWhole && !this.isPaced && copy.asked - applied < this.window) {
      this.#ask('content', copy.id, copy.asked++);
    }
    if (!copy.isWhole || copy.isEnded || this.#waits || copy.proposed > applied) return;
    if (!this.#isFrozen && this.#isRipe()) this.#askOnce('freeze', copy.id, copy.proposed);
    else this.#askForRest();
  }

  /** For the retry time no chunk was on its way, and none was committed. */
  #isStuck(applied: number): boolean {
    const isPulling = this.open.some(({ type }) => type === 'content' || type === 'rest');
    const isIdle = !isPulling && applied === this.#progress.applied;
    if (isIdle && this.now - this.#progress.at < RETRY) return false;
    this.#progress = { applied, at: this.now };
    return isIdle;
  }

  /** Clients wait from the freeze on: little must be left, and the last round calm (J14). */
  #isRipe(): boolean {
    const { rounds, times } = this.#copy;
    const left = rounds.at(-1) ?? Number.POSITIVE_INFINITY;
    if (left === 0 || left > SHORT_BYTES) return left === 0 || rounds.length >= 256;
    const took = this.now - this.#roundAt;
    const count = times.push(took);
    return count >= 16 || (count >= 3 && times.every((it) => took <= 1.5 * it));
  }

  /** Chunks are proposed in their order, each as soon as it can be. */
  #came(chunk: Chunk): void {
    const copy = this.#copy;
    if (chunk.copy === copy.id) copy.early.push(chunk);
    for (const { at, kind, bytes } of copy.early.sort((a, b) => a.at - b.at)) {
      if (at !== copy.proposed) continue;
      copy.proposed++;
      copy.isWhole ||= kind === 'contentEnd';
      copy.isEnded = kind === 'entriesEnd';
      if (kind.startsWith('entries')) copy.rounds.push(bytes.length);
      this.#ground.owes('proposes', copy.id, at, kind, bytes.length, bytes[0]);
      this.#ground.owes('counts', bytes.length);
    }
    copy.early = copy.early.filter(({ at }) => at > copy.proposed);
  }
}
