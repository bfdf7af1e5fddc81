/** A keeper of time, while entries come early and late, and its machine's clock is set. */
import { afterReading } from '../../../../actors/rsm/log-time.js';
import { later, TimeKeeper } from '../../../../actors/rsm/time-keeper.js';
import { encodeClock, encodeTime, stamp } from '../../../../actors/rsm/wire.js';
import { type Drill, type Ground, type Move, SECOND } from './drill.js';
import { AWAY_MAX, afterClock, EPOCH, TimeRules } from './log-time.js';
import { probed } from './probe.js';

const UNITS = { seconds: 1, minutes: 60, hours: 3600, days: 86_400 };

export class ClocksDrill implements Drill {
  readonly #ground: Ground;
  readonly #log = probed();
  readonly #keeper: TimeKeeper;
  readonly #rules = new TimeRules(this.#log);
  /** In the log, and not applied. */
  readonly #entries: Uint8Array[] = [];

  readonly moves: readonly Move[] = [
    [12, () => this.#pass()],
    [2, () => this.#setClock()],
    [1, () => this.#changeOffice()],
    [4, () => this.#propose()],
    [12, () => this.#apply()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const options = { epochMicros: EPOCH, awayMicrosMax: AWAY_MAX };
    this.#keeper = new (ground.part(TimeKeeper))(this.#log, options, later);
  }

  check(): void {
    const keeper = this.#keeper;
    const { now, stamp, wasSet, told } = this.#rules;
    this.#ground.same(
      [keeper.now(), keeper.stamp(), keeper.silentMicros, keeper.wasSet, keeper.isUnderWay],
      [now, stamp, now - this.#log.timeMicros, wasSet, told !== undefined],
      'time, stamp, silence, whether its clock was set, whether it tells the log,',
    );
    const reading = [this.#log, this.#rules.unix, AWAY_MAX] as const;
    this.#ground.same(afterReading(...reading), afterClock(...reading), 'the time by its clock');
  }

  #pass(): void {
    this.#rules.turn += this.#ground.oneOf(0.5, 0.5, 1, 2, 5, 10) * SECOND;
    this.#keeper.beginTurn(this.#rules.turn);
  }

  #setClock(): void {
    const ground = this.#ground;
    const by = ground.oneOf(-1, 1) * ground.oneOf(0, 0.5, 1, 1, 3, 120, 9000, 400_000) * SECOND;
    this.#keeper.readClock(this.#rules.setClock(by, ground.oneOf(0, 0, 5 * SECOND)));
  }

  #changeOffice(): void {
    this.#rules.leads = !this.#rules.leads;
    this.#rules.told = undefined;
    if (this.#rules.leads) this.#keeper.elected();
    else this.#keeper.resigned();
  }

  #propose(): void {
    const rules = this.#rules;
    if (!rules.leads) return;
    const [entry, clock] = [this.#keeper.entry(), rules.tellClock()];
    this.#ground.same(entry, clock && encodeClock(...clock), 'what it says of its clock');
    if (entry === undefined) {
      this.#keeper.proposed();
      rules.tellTime();
    }
    if (this.#ground.oneIn(4)) this.#apply();
    const own = entry ?? encodeTime();
    stamp(own, 0, rules.stamp);
    const index = this.#log.lastApplied + this.#entries.push(own);
    rules.told = { ...rules.told, index };
    this.#keeper.admitted(index);
  }

  #apply(): void {
    const ground = this.#ground;
    this.#log.apply(this.#log.lastApplied + 1, this.#entries.shift() ?? this.#foreign(), false);
    this.#keeper.settle({ log: (_, text) => ground.did(/set [^:]*/.exec(text)) });
    const by = this.#rules.applied() / SECOND;
    if (by === 0) return;
    const fitting = Object.entries(UNITS).findLast(([, size]) => Math.abs(by) >= 2 * size);
    const [unit, size] = fitting ?? ['seconds', 1];
    const much = Math.round(Math.abs(by) * SECOND) / (size * SECOND);
    ground.owes('set', much.toFixed(1), unit, by < 0 ? 'back' : 'ahead');
  }

  /** An entry of another leader. */
  #foreign(): Uint8Array {
    const ground = this.#ground;
    const { steady, shown, now, unix } = this.#rules;
    const off = ground.oneOf(0, 0, 0, 0, 0, 0.5, -0.5, 1, -1, -3) * SECOND;
    const entry = ground.oneIn(20) ? encodeClock(unix + 5 * off, 0) : encodeTime();
    stamp(entry, 0, Math.max(1, ground.oneOf(steady, steady, steady, now, shown) + off));
    return entry;
  }
}
