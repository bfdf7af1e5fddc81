/** Fuzzes the batching policy, which decides when a client sends its queued requests to a group. */
import { BatchPolicy } from '../../../../actors/shards/batch-policy.js';
import { type Fuzzer, type Ground, MILLI, type Move, sumOf } from './fuzzer.js';

export class TrafficFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #traffic = new BatchPolicy();
  /** How many requests each message has that is out. */
  readonly #out: number[] = [];
  #gathered = 0;
  #isSlow = false;
  /** Who had asked when the last answer came, while they are waited for. */
  #awaited = 0;
  /** A message was lost, and none has left since. */
  #isOwed = false;

  readonly moves: readonly Move[] = [
    [10, () => this.#gathered++],
    [10, () => this.#flush()],
    [5, () => this.#answer()],
    [1, () => this.#endWait()],
    [1, () => this.#lose()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  /** A second message follows a quick first one that is no larger; a third waits. */
  #flush(): void {
    const [out, gathered] = [this.#out, this.#gathered];
    const hasRoom = out.length === 0 || (out.length === 1 && !this.#isSlow);
    const least = Math.max(1, out.length === 0 ? this.#awaited : sumOf(out));
    const mayLeave = this.#isOwed ? gathered > 0 : hasRoom && gathered >= least;
    this.#ground.same(this.#traffic.mayLeave(gathered), mayLeave, `that ${gathered} may leave`);
    if (!mayLeave) return;
    this.#traffic.sent(gathered);
    out.push(gathered);
    this.#gathered = 0;
    this.#awaited = 0;
    this.#isOwed = false;
  }

  #lose(): void {
    const count = this.#ground.takeOne(this.#out);
    if (count === undefined) return;
    this.#traffic.unanswered(count);
    this.#gathered += this.#ground.oneOf(0, count);
    this.#isOwed = true;
  }

  /** Those who are answered have an eighth of that time to ask again, if a timer can tell it. */
  #answer(): void {
    const count = this.#ground.takeOne(this.#out);
    if (count === undefined) return;
    const tookMicros = this.#ground.near(200, MILLI, 4 * MILLI, 20 * MILLI);
    const waitMicros = tookMicros < 4 * MILLI ? 0 : Math.floor(tookMicros / 8);
    const told = this.#traffic.answered(count, this.#gathered, tookMicros);
    this.#ground.same(told, waitMicros, 'how long it waits for others');
    this.#isSlow = tookMicros >= MILLI;
    if (waitMicros > 0) this.#awaited = this.#gathered + count;
  }

  #endWait(): void {
    this.#traffic.waited();
    this.#awaited = 0;
  }
}
