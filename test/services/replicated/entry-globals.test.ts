import crypto, {
  generateKeyPairSync,
  getRandomValues,
  randomBytes,
  randomFillSync,
  randomInt,
  randomUUID,
  randomUUIDv7,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Test, test } from 'tap';
import { wrapGlobals } from '../../../src/runtime/globals/sources.js';
import { encodeStructured } from '../../../src/runtime/structured/structured.js';
import { SEED_BYTES } from '../../../src/services/replicated/entry-values.js';
import { FORCED, resultOf } from '../../../src/services/replicated/plain-machine.js';
import { SEEDED, SeededMachine } from '../../../src/services/replicated/seeded-machine.js';
import { type Readings, readAllAfterWait } from '../../runtime/globals/readings.js';

const ENTRY = { index: 7, timeMicros: 5_000_000, offsetMicros: 1_000_000_000_000_000 };
const UNIX_MS = 1_000_000_005_000;
const OPERATION = encodeStructured(null, { isStrict: true }).slice();

const seeded = (byte: number): Uint8Array =>
  Buffer.concat([SEEDED, Buffer.alloc(SEED_BYTES, byte), FORCED, OPERATION]);

function machineOf(apply: () => unknown): SeededMachine {
  return new SeededMachine({ apply, snapshot: () => null, restore: () => {} });
}

/** Runs `apply` as the first operation of a new replica. */
function applied(apply: () => unknown, command = seeded(1), entry = ENTRY): unknown {
  return resultOf(machineOf(apply).apply(command, entry).slice());
}

const wrapIn = (t: Test): void => t.teardown(wrapGlobals());

const RANDOM: Readonly<Record<string, () => unknown>> = {
  'Math.random': () => Math.random(),
  'the global randomUUID': () => globalThis.crypto.randomUUID(),
  'the global getRandomValues': () => globalThis.crypto.getRandomValues(new Uint32Array(40)),
  randomUUID: () => randomUUID(),
  randomUUIDv7: () => randomUUIDv7(),
  getRandomValues: () => getRandomValues(new Uint8Array(8)),
  randomBytes: () => randomBytes(100).subarray(90),
  'randomBytes of the default export': () => crypto.randomBytes(8),
  randomFillSync: () => randomFillSync(new DataView(new ArrayBuffer(8))),
  randomInt: () => randomInt(2 ** 47),
};

test('apply: random values depend on the seed, the entry and the position, and on nothing else', (t) => {
  wrapIn(t);
  for (const [name, sample] of Object.entries(RANDOM)) {
    const first = applied(sample);
    t.strictSame(applied(sample), first, name);
    const machine = machineOf(sample);
    machine.apply(seeded(1), ENTRY);
    const others = [
      resultOf(machine.apply(seeded(1), ENTRY).slice()),
      applied(() => [sample(), sample()][1]),
      applied(sample, seeded(2)),
      applied(sample, seeded(1), { ...ENTRY, index: 8 }),
      applied(sample, seeded(1), { ...ENTRY, timeMicros: 1 }),
      sample(),
    ];
    const text = (it: unknown) =>
      Buffer.from(encodeStructured(it, { isStrict: true })).toString('hex');
    t.equal(new Set([first, ...others].map(text)).size, others.length + 1, name);
    const next = { ...ENTRY, index: 8 };
    t.strictSame(resultOf(machine.apply(seeded(1), next)), others[3], 'as after a snapshot');
  }
  t.end();
});

test('apply: stored entries keep their random values', (t) => {
  wrapIn(t);
  // A second caller, such as a concurrent recovery, must not change them.
  wrapIn(t);
  const values = applied(() => [randomUUID(), Math.random(), randomInt(10, 1000)]);
  t.strictSame(values, ['16ea9cd2-4530-4d1e-a075-f7fb336f1b97', 0.6437011679316811, 969]);
  t.end();
});

// 0.10.0 has recorded the file. Stored logs depend on its values, so never record it again.
test('apply: every function returns the values that 0.10.0 has returned', (t) => {
  wrapIn(t);
  const file = new URL('../../../../test/fixtures/entry-values-0.10.0.json', import.meta.url);
  const { entry, withSeed, withoutSeed } = JSON.parse(readFileSync(file, 'utf8'));
  t.strictSame(applied(readAllAfterWait, seeded(1), entry), withSeed);
  // Without a seed, only the clocks and `Math.random` derive from the entry.
  const { random, ...clocks } = applied(readAllAfterWait, OPERATION, entry) as Readings;
  t.strictSame({ ...clocks, numbers: random.map((it) => it['Math.random']) }, withoutSeed);
  t.end();
});

test('apply: an entry without a seed gets no predictable values of crypto', (t) => {
  wrapIn(t);
  const id = () => applied(() => randomUUID(), OPERATION);
  t.not(id(), id());
  t.equal(applied(Date.now, OPERATION), UNIX_MS);
  t.end();
});

test('apply: the functions of crypto keep their contracts', (t) => {
  wrapIn(t);
  const partly = applied(() => [...randomFillSync(new Uint32Array(4), 1, 2)].map(Boolean));
  t.same(partly, [false, true, true, false]);
  const dice = applied(() => new Set(Array.from({ length: 100 }, () => randomInt(-1, 2))));
  t.same(dice, new Set([-1, 0, 1]));
  t.equal(
    applied(() => randomUUIDv7()),
    '00e8d4a5-2388-7d1e-a075-f7fb336f1b97',
  );
  t.throws(() => applied(() => randomInt(0)), { code: 'APP', message: /out of range/ });
  t.end();
});

test("apply: every clock shows the entry's time, and the real time afterwards", (t) => {
  const real = { Date, now: Date.now, random: Math.random, randomUUID };
  const unwrap = wrapGlobals();
  const format = new Intl.DateTimeFormat('en', { year: 'numeric' });
  class Stamp extends Date {}
  const clocks = () => ({
    unix: [
      Date.now(),
      Date.parse(new Date().toISOString()),
      +new Stamp(),
      performance.timeOrigin + performance.now(),
    ],
    text: [Date().includes('2001'), format.format(), format.formatToParts()[0]?.value],
    steady: [process.uptime(), process.hrtime([1, 1]), process.hrtime.bigint()],
    dates: [new Date(5), new Date().constructor === Date, new Stamp() instanceof Stamp],
  });
  t.strictSame(applied(clocks), {
    unix: [UNIX_MS, UNIX_MS, UNIX_MS, UNIX_MS],
    text: [true, '2001', '2001'],
    steady: [5, [3, 999_999_999], 5_000_000_000n],
    dates: [new Date(5), true, true],
  });
  t.throws(() => applied(() => JSON.parse('')));
  t.ok(Math.abs(Date.now() - real.now()) < 60_000);
  unwrap();
  t.ok(real.Date === Date && real.now === Date.now && real.randomUUID === randomUUID);
  t.equal(new Date().constructor, Date);
  t.end();
});

test("apply: Temporal.Now shows the entry's time, and the real time afterwards", (t) => {
  wrapIn(t);
  const { Now } = Temporal;
  const { instant } = Now;
  const readings = () => [
    instant(),
    Now.zonedDateTimeISO().toInstant(),
    Now.plainDateTimeISO('UTC'),
    Now.plainDateISO('America/Los_Angeles'),
    Now.plainTimeISO('Asia/Tokyo'),
    Now.timeZoneId(),
  ];
  const time = '2001-09-09T01:46:45';
  t.same(
    applied(() => readings().map(String)),
    [`${time}Z`, `${time}Z`, time, '2001-09-08', '10:46:45', Now.timeZoneId()],
  );
  t.ok(Math.abs(instant().epochMilliseconds - Date.now()) < 60_000);
  t.end();
});

test('apply: key generation is refused, except in an entry of an earlier release', (t) => {
  wrapIn(t);
  const generators = [
    () => generateKeyPairSync('ed25519'),
    () => crypto.generateKeySync('aes', { length: 128 }),
    () => crypto.generatePrimeSync(16),
    () => crypto.createECDH('prime256v1').generateKeys(),
    () => crypto.getDiffieHellman('modp14').generateKeys(),
    () => crypto.createDiffieHellman(crypto.getDiffieHellman('modp14').getPrime()).generateKeys(),
  ];
  for (const generate of generators) {
    const apply = () => Boolean(generate());
    t.throws(() => applied(apply), { code: 'APP', message: /pass it in the operation/ });
    t.same([applied(apply, OPERATION), apply()], [true, true]);
  }
  t.end();
});

test('apply: a loop that waits for the clock ends', (t) => {
  wrapIn(t);
  const wait = (): number => {
    while (Date.now() < UNIX_MS + 5);
    return Date.now();
  };
  t.equal(applied(wait), UNIX_MS + 5);
  t.end();
});
