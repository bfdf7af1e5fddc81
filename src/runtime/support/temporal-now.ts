/** Replacements for `Temporal.Now`, which reads the system clock without calling `Date.now`. */

export type TemporalNow = typeof Temporal.Now;

const hostTimeZoneId = globalThis.Temporal?.Now.timeZoneId;

/** Returns a `Temporal.Now` that shows `unixMs`. The local zone is `zone`, or else the host's. */
export function temporalNowAt(unixMs: () => number, zone?: string): TemporalNow {
  const instant = () => Temporal.Instant.fromEpochMilliseconds(unixMs());
  const timeZoneId = () => zone ?? hostTimeZoneId?.() ?? 'UTC';
  const zoned = (given: Temporal.TimeZoneLike = timeZoneId()) =>
    instant().toZonedDateTimeISO(given);
  return {
    instant,
    timeZoneId,
    zonedDateTimeISO: zoned,
    plainDateTimeISO: (given) => zoned(given).toPlainDateTime(),
    plainDateISO: (given) => zoned(given).toPlainDate(),
    plainTimeISO: (given) => zoned(given).toPlainTime(),
  };
}

/** Returns a function that puts the earlier one back. Some browsers have no `Temporal`. */
export function replaceTemporalNow(now: TemporalNow): () => void {
  const owner: { Now?: TemporalNow } = globalThis.Temporal ?? {};
  const before = owner.Now as TemporalNow;
  owner.Now = now;
  return () => {
    owner.Now = before;
  };
}
