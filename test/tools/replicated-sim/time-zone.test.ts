// Own process: it replaces `Date` and `Intl`.
import { test } from 'tap';
import { withSource } from '../../../src/runtime/globals/sources.js';
import { TimeZone } from '../../../src/tools/replicated-sim/time-zone.js';

/** The times on 10 March, 7 April, 29 September and 3 November are skipped or repeated locally. */
const TEXTS = `2030|2030-01-01|2030-1-1|2030-01-01T00:00|2030-01-01 10:00:00.5|2030-06-01T10:00:00Z
  2030-06-01T10:00:00.000-03:00|2030-06-01 10:00 +0200|June 1, 2030|6/1/2030 3:04 PM|1-Jun-2030
  1 Jun 2030 10:00 EST|Sat Jun 01 2030 10:00:00 GMT+0200 (CEST)|Jun 1 2030 (not UTC)|nonsense
  10:00 2030-06-01|2030-03-10T02:30|2030-03-10T12:00|2030-11-03T01:30|2030-04-07T03:00
  2030-09-29T03:00|1999-12-31T23:59:59.999`.split(/\||\n +/);
const METHODS = Object.getOwnPropertyNames(Date.prototype).filter((it) => {
  return !/constructor|toISOString|Temporal/.test(it);
});

function inZone<T>(name: string, run: () => T): T {
  return withSource({ unixMs: () => 0 }, () => new TimeZone(name).during(run));
}

function observe(): Record<string, unknown> {
  const seen: Record<string, unknown> = {
    fields: [new Date(2030, 0), new Date(99, 14, 40, 2, 30), new Date(2030, NaN)].map(Number),
    copy: new (new Date(0).constructor as DateConstructor)(2030, 0, 1).getHours(),
    temporal: [Temporal.Now.timeZoneId(), Temporal.Now.zonedDateTimeISO().timeZoneId],
    never: [8.64e15, -8.64e15].map((it) => new Date(it).getFullYear()),
    zone: Intl.DateTimeFormat().resolvedOptions().timeZone,
    local: new Intl.DateTimeFormat('en', { timeStyle: 'full' }).format(1e12),
    explicit: new Date(0).toLocaleString('en', { timeZone: 'Asia/Tokyo' }),
  };
  for (const text of TEXTS) {
    seen[text] = Date.parse(text);
    for (const name of METHODS) {
      const date = structuredClone(new Date(text));
      const given = name.startsWith('set') ? [10, 3] : [];
      // The long name of the zone depends on the host's language.
      const result = String(Reflect.get(date, name).apply(date, given)).replace(/\(.+\)/, '()');
      seen[`${name} of ${text}`] = result;
    }
  }
  return seen;
}

for (const name of ['America/Los_Angeles', 'Pacific/Chatham', 'UTC']) {
  test(`time zone: the emulation of ${name} matches a host in that zone`, (t) => {
    Object.assign(process.env, { TZ: name });
    const expected = observe();
    Object.assign(process.env, { TZ: 'Europe/Lisbon' });
    const host = observe();
    t.strictSame(inZone(name, observe), expected);
    t.strictSame(observe(), host, "the host's zone applies again afterward");
    t.end();
  });
}

test('time zone: a formatter that a package has cached uses the zone of each replica', async (t) => {
  let cached: Intl.DateTimeFormat | undefined;
  const weekday = (): string => {
    cached ??= new Intl.DateTimeFormat('en-US', { weekday: 'long' });
    return cached.format(new Date(2030, 0, 4));
  };
  for (const name of ['America/Los_Angeles', 'Pacific/Chatham']) {
    t.equal(inZone(name, weekday), 'Friday', name);
  }
});
