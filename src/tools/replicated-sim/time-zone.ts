/**
 * Emulates a local time zone for `Date`, `Temporal.Now` and `Intl.DateTimeFormat`. Setting
 * `process.env.TZ` cannot do that, because it affects the whole process and has no effect from a
 * worker thread.
 *
 * A "wall time" is a local date and time, encoded in milliseconds as if it were UTC.
 */
import { getOrAdd } from '../../../actors/get-or-add.js';
import { Patches } from '../../runtime/globals/patches.js';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const FIELDS = ['FullYear', 'Month', 'Date', 'Hours', 'Minutes', 'Seconds'] as const;
const LOCALE_METHODS = ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'] as const;
/** JavaScript reads an ISO date without a time as UTC. */
const ISO_DATE = /^(\d{4}|[+-]\d{6})(-\d\d){0,2}$/;
const EXPLICIT_ZONE = /(?<![a-z])(Z|UTC?|GMT|[ECMP][SD]T)(?![a-z])|:[\d.]+([+-]|.*[\sm][+-])\d/i;

const FORMAT_METHODS = [
  'format',
  'formatToParts',
  'formatRange',
  'formatRangeToParts',
  'resolvedOptions',
] as const;
/** The property of an emulated `Intl.DateTimeFormat` that names its zone. */
const ZONE_NAME = Symbol('zone');
/** The range of a `Date`, whose end programs use for "never". */
const DATE_MS_MAX = 8.64e15;

const RealDate = Date;
const RealFormat = Intl.DateTimeFormat;

type Options = Intl.DateTimeFormatOptions | undefined;
type DateMethod = (date: Date, ...given: never[]) => unknown;

export class TimeZone {
  /** An IANA name, such as `Europe/Berlin`. */
  readonly name: string;
  /** Replacements for the methods of `Date.prototype` that use the local zone. */
  readonly #dateMethods: Record<string, unknown> = {};
  readonly #DateTimeFormat = new Proxy(RealFormat, {
    get: (real, name) => (name === ZONE_NAME ? this.name : Reflect.get(real, name)),
    apply: (real, _, [locales, options]) => localFormat(real(locales, options), locales, options),
    construct: (real, [locales, options], target) => {
      return localFormat(Reflect.construct(real, [locales, options], target), locales, options);
    },
  });
  /** The replacement for each global `Date`, which may itself be a wrapper. */
  readonly #dateClasses = new WeakMap<DateConstructor, DateConstructor>();
  readonly #formats: { long?: Intl.DateTimeFormat; longOffset?: Intl.DateTimeFormat } = {};

  constructor(name: string) {
    this.name = name;
    this.#defineFields();
    this.#defineTexts();
  }

  /** Calls `run` with this zone as the local one. */
  during<T>(run: () => T): T {
    const date = getOrAdd(this.#dateClasses, Date, () => this.#localized(Date));
    const replacements: [owner: object, properties: object][] = [
      [globalThis, { Date: date }],
      // Dates in operations and snapshots inherit from the real prototype too. Libraries copy a
      // date with `new date.constructor(…)`.
      [Date.prototype, { ...this.#dateMethods, constructor: date }],
      [Intl, { DateTimeFormat: this.#DateTimeFormat }],
      [Temporal.Now, { timeZoneId: () => this.name }],
    ];
    const patches = new Patches();
    for (const [owner, properties] of replacements) {
      for (const [name, value] of Object.entries(properties))
        patches.define(owner, name, { value });
    }
    try {
      return run();
    } finally {
      patches.undo();
    }
  }

  #localized(date: DateConstructor): DateConstructor {
    return new Proxy(date, {
      get: (real, name) => (name === 'parse' ? this.#parse : Reflect.get(real, name)),
      construct: (real, given, target) => {
        return Reflect.construct(real, given.length > 0 ? [this.#resolve(given)] : [], target);
      },
    });
  }

  /** Replaces `Date.parse`. */
  readonly #parse = (given: unknown): number => {
    const text = `${given}`;
    const bare = text.replace(/\(.*?(\)|$)/g, ' ');
    const hostMs = RealDate.parse(text);
    if (Number.isNaN(hostMs) || ISO_DATE.test(text) || EXPLICIT_ZONE.test(bare)) return hostMs;
    return this.#fromWall(RealDate.parse(bare + (/\dT\d/i.test(bare) ? 'Z' : ' UTC')));
  };

  /** Converts one or more arguments of `new Date()` to one that does not depend on the zone. */
  #resolve(given: readonly unknown[]): unknown {
    if (given.length > 1) return this.#fromWall(RealDate.UTC(...(given as [number])));
    return typeof given[0] === 'string' ? this.#parse(given[0]) : given[0];
  }

  #define(name: string, method: DateMethod): void {
    this.#dateMethods[name] = function (this: Date, ...given: never[]): unknown {
      return method(this, ...given);
    };
  }

  #defineFields(): void {
    for (const field of FIELDS) {
      this.#define(`get${field}`, (date) => this.#wall(date)[`getUTC${field}`]());
    }
    for (const field of [...FIELDS, 'Milliseconds'] as const) {
      this.#define(`set${field}`, (date, ...given: number[]) => {
        const wallMs = this.#wall(date)[`setUTC${field}`](...(given as [number]));
        return date.setTime(this.#fromWall(wallMs));
      });
    }
    this.#define('getDay', (date) => this.#wall(date).getUTCDay());
    this.#define('getYear', (date) => date.getFullYear() - 1900);
    this.#define('setYear', (date, year: number) => {
      return date.setFullYear(year >= 0 && year < 100 ? 1900 + Number(year) : year);
    });
    this.#define('getTimezoneOffset', (date) => {
      return Math.trunc((date.getTime() - this.#wall(date).getTime()) / MINUTE_MS);
    });
  }

  #defineTexts(): void {
    const partsOf = (date: Date): string[] => {
      const [weekday, day, month, year, time] = this.#wall(date).toUTCString().split(/,? /);
      if (time === undefined) return ['Invalid Date'];
      const [sign, hours, minutes] = this.#offsetParts(date.getTime());
      const zone = `GMT${sign}${hours}${minutes} (${this.#label('long', date.getTime())})`;
      return [`${weekday} ${month} ${day} ${year}`, `${time} ${zone}`];
    };
    this.#define('toString', (date) => partsOf(date).join(' '));
    this.#define('toDateString', (date) => partsOf(date)[0]);
    this.#define('toTimeString', (date) => partsOf(date).at(-1));
    for (const name of LOCALE_METHODS) {
      const real = RealDate.prototype[name];
      this.#define(name, (date, locales: string, options: Options) => {
        return real.call(date, locales, withZone(options, this.name));
      });
    }
  }

  #label(timeZoneName: 'long' | 'longOffset', unixMs: number): string {
    this.#formats[timeZoneName] ??= new RealFormat('en-US', { timeZone: this.name, timeZoneName });
    return this.#formats[timeZoneName].format(unixMs).replace(/^.*?, /, '');
  }

  #offsetParts(unixMs: number): [sign: string, hours: string, minutes: string, seconds: string] {
    const label = this.#label('longOffset', unixMs);
    const [hours = '00', minutes = '00', seconds = '00'] = label.match(/\d\d/g) ?? [];
    return [/[-−]/.test(label) ? '-' : '+', hours, minutes, seconds];
  }

  #offsetMs(unixMs: number): number {
    if (Number.isNaN(new RealDate(unixMs).getTime())) return 0;
    const [sign, hours, minutes, seconds] = this.#offsetParts(unixMs);
    const total = 3600 * Number(hours) + 60 * Number(minutes) + Number(seconds);
    return (sign === '-' ? -1000 : 1000) * total;
  }

  #wall(date: Date): Date {
    const wallMs = date.getTime() + this.#offsetMs(date.getTime());
    return new RealDate(Math.max(-DATE_MS_MAX, Math.min(DATE_MS_MAX, wallMs)));
  }

  /** A time that a clock change skips or repeats uses the offset from before the change. */
  #fromWall(wallMs: number): number {
    const before = this.#offsetMs(wallMs - DAY_MS);
    const after = this.#offsetMs(wallMs + DAY_MS);
    return wallMs - ([before, after].find((it) => this.#offsetMs(wallMs - it) === it) ?? before);
  }
}

function withZone(options: Options, name: string | undefined): Options {
  if (options?.timeZone !== undefined) return options;
  return Object.create(Object(options), { timeZone: { value: name } });
}

/**
 * Makes a formatter without a `timeZone` use the zone of each call. The replicas share packages, so
 * one replica may use a formatter that a package has cached for another.
 */
function localFormat(
  format: Intl.DateTimeFormat,
  locales: string,
  options: Options,
): Intl.DateTimeFormat {
  if (options?.timeZone !== undefined) return format;
  const byZone = new Map<string | undefined, Intl.DateTimeFormat>();
  for (const method of FORMAT_METHODS) {
    const value = (...given: unknown[]): unknown => {
      const name: string | undefined = Reflect.get(Intl.DateTimeFormat, ZONE_NAME);
      const zoned = getOrAdd(byZone, name, () => new RealFormat(locales, withZone(options, name)));
      return Reflect.apply(zoned[method], zoned, given);
    };
    Object.defineProperty(format, method, { value });
  }
  return format;
}
