/** Calls every clock and every random function that a user's code can reach. */
import nodeCrypto, {
  getRandomValues,
  randomBytes,
  randomFillSync,
  randomInt,
  randomUUID,
  randomUUIDv7,
} from 'node:crypto';
import { performance as importedPerformance } from 'node:perf_hooks';
import { hrtime, uptime } from 'node:process';

const FORMAT = new Intl.DateTimeFormat('en-US', {
  timeZone: 'UTC',
  dateStyle: 'medium',
  timeStyle: 'long',
  hourCycle: 'h23',
});
const utcMs = (time: Temporal.PlainDateTime): number =>
  time.toZonedDateTime('UTC').epochMilliseconds;
const hex = ({ buffer, byteOffset, byteLength }: ArrayBufferView): string =>
  Buffer.from(buffer, byteOffset, byteLength).toString('hex');

/** Each returns a Unix time in milliseconds. Some have a resolution of one second. */
export const UNIX_CLOCKS: Readonly<Record<string, () => number>> = {
  'Date.now': () => Date.now(),
  'new Date': () => Date.parse(new Date().toISOString()),
  'a subclass of Date': () => new (class extends Date {})().getTime(),
  'Date()': () => Date.parse(Date()),
  instant: () => Temporal.Now.instant().epochMilliseconds,
  zonedDateTimeISO: () => Temporal.Now.zonedDateTimeISO().epochMilliseconds,
  plainDateTimeISO: () => utcMs(Temporal.Now.plainDateTimeISO('UTC')),
  'plainDateISO and plainTimeISO': () =>
    utcMs(Temporal.Now.plainDateISO('UTC').toPlainDateTime(Temporal.Now.plainTimeISO('UTC'))),
  format: () => Date.parse(FORMAT.format()),
  formatToParts: () => {
    const parts = FORMAT.formatToParts().map(({ value }) => value);
    return Date.parse(parts.join(''));
  },
};

/** Each returns the milliseconds since `performance.timeOrigin`. */
export const MONOTONIC_CLOCKS: Readonly<Record<string, () => number>> = {
  'performance.now': () => performance.now(),
  'the imported performance.now': () => importedPerformance.now(),
  'process.uptime': () => 1000 * process.uptime(),
  'the imported uptime': () => 1000 * uptime(),
  'process.hrtime': () => 1000 * process.hrtime()[0] + process.hrtime()[1] / 1e6,
  'the imported hrtime': () => 1000 * hrtime([0, 0])[0] + hrtime()[1] / 1e6,
  'hrtime.bigint': () => Number(hrtime.bigint()) / 1e6,
};

const RANDOM_FUNCTIONS: Readonly<Record<string, () => number | string>> = {
  'Math.random': () => Math.random(),
  'the global randomUUID': () => crypto.randomUUID(),
  'the global getRandomValues': () => hex(crypto.getRandomValues(new Uint32Array(17)).slice(15)),
  randomUUID: () => randomUUID(),
  randomUUIDv7: () => randomUUIDv7(),
  getRandomValues: () => hex(getRandomValues(new BigUint64Array(1))),
  randomBytes: () => hex(randomBytes(70_000).subarray(-8)),
  'randomBytes of the default export': () => hex(nodeCrypto.randomBytes(8)),
  'randomFillSync of a part': () => hex(randomFillSync(new Uint16Array(6), 1, 4)),
  'randomFillSync of a DataView': () => hex(randomFillSync(new DataView(new ArrayBuffer(8)))),
  // This range rejects almost half of the samples.
  randomInt: () => randomInt(2 ** 47 + 1),
  'randomInt with a minimum': () => randomInt(-5, 2 ** 40),
};

function readEach<T>(functions: Readonly<Record<string, () => T>>): Record<string, T> {
  return Object.fromEntries(Object.entries(functions).map(([name, read]) => [name, read()]));
}

export function readAll() {
  return {
    unix: readEach(UNIX_CLOCKS),
    timeOrigin: performance.timeOrigin,
    monotonic: readEach(MONOTONIC_CLOCKS),
    random: [readEach(RANDOM_FUNCTIONS), readEach(RANDOM_FUNCTIONS)],
  };
}

export type Readings = ReturnType<typeof readAll>;

/** Log time advances after 1,000,000 readings, so this shows how often each function reads it. */
export function readAllAfterWait(): Readings & { readonly end: number } {
  for (let count = 0; count < 1_000_000; count++) Date.now();
  return { ...readAll(), end: performance.now() };
}
