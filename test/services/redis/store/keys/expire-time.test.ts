import { test } from 'tap';
import { decodeReply, type Reply } from '../../../../../src/services/redis/store/reply.js';
import { encodeCommand } from '../../../../../src/services/redis/store/request.js';
import { SingleRequestMachine } from '../../../../../src/tools/scenarios/redis/single-request-machine.js';

const NOW_MS = 1_700_000_000_000;
const MAX = 2n ** 63n - 1n;
const MIN = -(2n ** 63n);

class Store {
  readonly #machine = new SingleRequestMachine();
  #index = 0;

  do(line: string): Reply {
    const argv = line.split(' ').map((word) => new TextEncoder().encode(word));
    const context = { index: ++this.#index, timeMicros: NOW_MS * 1000 };
    return decodeReply(this.#machine.apply(encodeCommand(argv), context));
  }
}

interface Row {
  readonly name: string;
  /** `TIME` is the time. */
  readonly line: string;
  readonly unitMs: bigint;
  readonly baseMs: bigint;
  readonly isPastRefused: boolean;
}

function row(line: string, [unitMs, baseMs]: readonly [bigint, bigint], isPastRefused: boolean) {
  return { name: line.split(' ')[0] as string, line, unitMs, baseMs, isPastRefused };
}

const NOW = BigInt(NOW_MS);
const [EX, PX] = [[1000n, NOW] as const, [1n, NOW] as const];
const [EXAT, PXAT] = [[1000n, 0n] as const, [1n, 0n] as const];

const ROWS: readonly Row[] = [
  row('expire k TIME', EX, false),
  row('pexpire k TIME', PX, false),
  row('expireat k TIME', EXAT, false),
  row('pexpireat k TIME', PXAT, false),
  row('set k w ex TIME', EX, true),
  row('set k w px TIME', PX, true),
  row('set k w exat TIME', EXAT, true),
  row('set k w pxat TIME', PXAT, true),
  row('setex k TIME w', EX, true),
  row('psetex k TIME w', PX, true),
  row('getex k ex TIME', EX, true),
  row('getex k px TIME', PX, true),
  row('getex k exat TIME', EXAT, true),
  row('getex k pxat TIME', PXAT, true),
];

/** Around each edge at which a product or a sum leaves the 64 bits, or a double its integers. */
const EDGES = [MAX, MAX - NOW, MAX / 1000n, MAX / 1000n - NOW / 1000n, 2n ** 53n, 0n, MIN / 1000n]
  .concat([MIN, MIN + NOW, -(2n ** 53n), MIN / 1000n - NOW / 1000n])
  .flatMap((edge) => [-2n, -1n, 0n, 1n, 2n].map((by) => edge + by));

const NO_INTEGER = 'ERR value is not an integer or out of range';

/** When the key expires, or the refusal: as Redis decides it, whose C must not overflow. */
function expected({ name, unitMs, baseMs, isPastRefused }: Row, time: bigint): unknown {
  if (time > MAX || time < MIN) return { error: NO_INTEGER };
  const millis = time * unitMs;
  const isRefused = (isPastRefused && time <= 0n) || millis > MAX - baseMs || millis < MIN;
  if (isRefused) return { error: `ERR invalid expire time in '${name}' command` };
  const at = millis + baseMs;
  if (at <= NOW) return 'gone';
  // Kept as a double.
  const kept = BigInt(Number(at)) > MAX ? MAX : BigInt(Number(at));
  return { at: kept, left: kept - NOW, atSeconds: (kept + 500n) / 1000n };
}

function found(line: string): unknown {
  const store = new Store();
  store.do('set k v');
  const reply = store.do(line);
  const [at, left, atSeconds] = ['pexpiretime k', 'pttl k', 'expiretime k'].map((it) => {
    return BigInt(store.do(it) as number | bigint);
  });
  // A refused command has changed nothing.
  if (at === -1n) return reply;
  return at === -2n ? 'gone' : { at, left, atSeconds };
}

test('redis: a time of expiry beyond 64 bits is refused, by every command that takes one', (t) => {
  for (const it of ROWS) {
    const lines = EDGES.map((time) => it.line.replace('TIME', String(time)));
    t.same(
      lines.map((line) => [line, found(line)]),
      EDGES.map((time, at) => [lines[at], expected(it, time)]),
      it.name,
    );
  }
  t.end();
});
