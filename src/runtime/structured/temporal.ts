/**
 * Converts Temporal values to text and back. The texts are stored from cluster version 8, so they
 * must never change.
 */

const PREFIX = 'Temporal.';
const ISO_DATE = /^(.+)-(\d\d)-(\d\d)\[u-ca=(.+)\]$/;
const DURATION_FIELDS = [
  ...(['years', 'months', 'weeks', 'days', 'hours', 'minutes', 'seconds'] as const),
  ...(['milliseconds', 'microseconds', 'nanoseconds'] as const),
];

/** The remedy if a Temporal value is refused during a rolling upgrade. */
export const TEMPORAL_ADVICE =
  'Temporal values need cluster version 8, so upgrade all servers first';

/** Whether the name is that of a Temporal class, such as `Temporal.PlainDate`. */
export function isTemporalClass(name: unknown): name is `Temporal.${string}` {
  return typeof name === 'string' && name.startsWith(PREFIX);
}

/** Returns the whole content of a value of the named class. */
export function temporalText(name: string, value: object): string {
  if (name === 'Temporal.Duration') {
    // The ISO text would turn 1,500 milliseconds into 1 second and 500 milliseconds.
    return DURATION_FIELDS.map((field) => (value as Temporal.Duration)[field]).join(' ');
  }
  if (name === 'Temporal.ZonedDateTime') {
    // The ISO text has an offset, which a later time zone database may reject.
    const { epochNanoseconds, timeZoneId, calendarId } = value as Temporal.ZonedDateTime;
    return `${epochNanoseconds} ${timeZoneId} ${calendarId}`;
  }
  return (value as Temporal.PlainDate).toString({ calendarName: 'always' });
}

/** Reverses `temporalText`. */
export function temporalOf(name: string, text: string): object {
  const words = text.split(' ');
  if (name === 'Temporal.Duration') return new Temporal.Duration(...words.map(Number));
  if (name === 'Temporal.ZonedDateTime') {
    const [nanoseconds = '', zone = '', calendar] = words;
    return new Temporal.ZonedDateTime(BigInt(nanoseconds), zone, calendar);
  }
  if (name === 'Temporal.PlainYearMonth' || name === 'Temporal.PlainMonthDay') {
    // `from` would reset the reference day or year, which `equals` compares.
    const [, year, month, day, calendar] = ISO_DATE.exec(text) ?? [];
    return name === 'Temporal.PlainYearMonth'
      ? new Temporal.PlainYearMonth(Number(year), Number(month), calendar, Number(day))
      : new Temporal.PlainMonthDay(Number(month), Number(day), calendar, Number(year));
  }
  return Temporal[name.slice(PREFIX.length) as 'PlainDate'].from(text);
}
