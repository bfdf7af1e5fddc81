/** Fuzzes a group's load meter. A leader may report only load that it measured while it led. */
import type { GroupMachine } from '../../../../../actors/shards/group-machine.js';
import { LoadMeter } from '../../../../../actors/shards/load-meter.js';
import { type Fuzzer, type Ground, MILLI, type Move } from '../fuzzer.js';

const LOAD_MICROS = 200 * MILLI;

export class LoadFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #group = { configuration: { number: 0 }, isSettled: true, slots: [{ operations: 0 }] };
  readonly #meter: LoadMeter;
  #now = 0;
  /** The first turn of the current leader in the current configuration. */
  #since: number | undefined;

  readonly moves: readonly Move[] = [
    [10, () => this.#measure()],
    [3, () => this.#changeLeader()],
    [1, () => this.#reconfigure()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const options = { loadMicros: LOAD_MICROS, idleRate: 0 };
    this.#meter = new (ground.part(LoadMeter))(this.#group as unknown as GroupMachine, options);
  }

  #measure(): void {
    this.#now += this.#ground.oneOf(0, 100, 200) * MILLI;
    this.#since ??= this.#now;
    if (this.#meter.measure(this.#now) === undefined) return;
    this.#ground.expect(this.#now - this.#since >= LOAD_MICROS, 'a report covers a whole interval');
  }

  #changeLeader(): void {
    this.#meter.reset();
    this.#since = undefined;
  }

  #reconfigure(): void {
    this.#group.configuration.number++;
    this.#since = undefined;
  }
}
