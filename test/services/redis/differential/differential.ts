/**
 * Sends the same random commands to Redis and Conclave, and compares the replies byte for byte.
 * Nondeterministic replies are compared by meaning: TTLs within a tolerance, KEYS and SCAN as sets,
 * and RANDOMKEY as any existing key.
 *
 *     node dist/test/services/redis/differential/differential.js [commands] [seed] [tcp]
 */
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { stream } from '../../../../src/runtime/random/prng.js';
import { type Argv, KEYS, RandomCommands, VALUES } from './random-commands.js';
import type { Frame, Value } from './resp2.js';
import { type Connection, type RedisServer, startRedis, whyNoRedis } from './servers.js';

export interface Difference {
  readonly argv: string;
  readonly ours: string;
  readonly theirs: string;
}

export interface DifferentialResult {
  readonly compared: number;
  /** How often each command was compared. */
  readonly byCommand: ReadonlyMap<string, number>;
  readonly differences: readonly Difference[];
}

/** Allowed in addition to the time difference between the servers. */
const TOLERANCE_MS = 20;
const DIFFERENCES_MAX = 20;
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');

/** Two connections to each server, so that one can change what the other watches. */
const CONNECTIONS = 2;

export async function compareServers(
  ours: RedisServer,
  theirs: RedisServer,
  { commands, seed }: { readonly commands: number; readonly seed: number },
): Promise<DifferentialResult> {
  const pairs: Pair[] = [];
  const comparison = new Comparison();
  for (let index = 0; index < CONNECTIONS; index++) {
    pairs.push(new Pair(await ours.connect(), await theirs.connect(), comparison));
  }
  const random = stream(seed, 'differential');
  const lines = new RandomCommands(random);
  await (pairs[0] as Pair).compare([latin1('flushall')]);
  while (comparison.compared < commands && comparison.differences.length < DIFFERENCES_MAX) {
    const pair = pairs[random.below(CONNECTIONS)] as Pair;
    if (!pair.isInTransaction && random.bernoulli(1, 250)) {
      // Until it is gone everywhere.
      const argv = lines.drawBrief();
      await pair.compare(argv);
      await new Promise((resolve) => setTimeout(resolve, 15));
    } else if (random.bernoulli(1, 25)) await pair.compare([latin1('multi')]);
    else if (pair.isInTransaction && random.bernoulli(1, 4)) await pair.compare([latin1('exec')]);
    else await pair.compare(lines.draw());
  }
  return comparison;
}

class Comparison implements DifferentialResult {
  compared = 0;
  readonly byCommand = new Map<string, number>();
  readonly differences: Difference[] = [];
  /** The longest that one command has taken. */
  apartMs = 0;

  compareReplies(argv: Argv, ours: Frame, theirs: Frame, queued: readonly Argv[]): void {
    const name = nameOf(argv);
    this.compared++;
    this.byCommand.set(name, (this.byCommand.get(name) ?? 0) + 1);
    if (ours.raw.equals(theirs.raw)) return;
    if (this.#agree(argv, ours.value, theirs.value, queued)) return;
    const all = name === 'exec' ? [...queued, argv] : [argv];
    this.differences.push({
      argv: all.map((it) => it.map((word) => inspect(latin1Of(word))).join(' ')).join('; '),
      ours: latin1Of(ours.raw),
      theirs: latin1Of(theirs.raw),
    });
  }

  #agree(argv: Argv, ours: Value, theirs: Value, queued: readonly Argv[]): boolean {
    const toleranceMs = TOLERANCE_MS + 2 * this.apartMs;
    switch (nameOf(argv)) {
      case 'ttl':
      case 'expiretime':
        return areNear(ours, theirs, Math.ceil(toleranceMs / 1000));
      case 'pttl':
      case 'pexpiretime':
        return areNear(ours, theirs, toleranceMs);
      case 'keys':
        return areSameSets(ours, theirs);
      case 'scan':
        return areArrays(ours, theirs, (_, a, b) => inspect(a) === inspect(b) || areSameSets(a, b));
      case 'randomkey':
        return ours instanceof Buffer && theirs instanceof Buffer;
      case 'exec':
        return areArrays(ours, theirs, (at, a, b) => {
          return inspect(a) === inspect(b) || this.#agree(queued[at] as Argv, a, b, []);
        });
      case 'setrange':
      case 'append':
        return errorOf(ours)?.startsWith(TOO_LONG) === true && errorOf(theirs) === THEIRS_TOO_LONG;
      default:
        return false;
    }
  }
}

/** Ours says what the limit is. */
const TOO_LONG = 'ERR string exceeds maximum allowed size (';
const THEIRS_TOO_LONG = `${TOO_LONG}proto-max-bulk-len)`;

/** A connection to each of the two. */
class Pair {
  readonly #ours: Connection;
  readonly #theirs: Connection;
  readonly #comparison: Comparison;
  #queued: Argv[] | undefined;

  constructor(ours: Connection, theirs: Connection, comparison: Comparison) {
    this.#ours = ours;
    this.#theirs = theirs;
    this.#comparison = comparison;
  }

  get isInTransaction(): boolean {
    return this.#queued !== undefined;
  }

  async compare(argv: Argv): Promise<void> {
    const name = nameOf(argv);
    // Pages are not the same ones; one that has everything is.
    if (name === 'scan' && this.isInTransaction) argv = [...argv, latin1('count'), latin1('1000')];
    // Redis counts an expired key until it is accessed. If an argument was dropped, a value may
    // have become a key.
    if (name === 'dbsize') await this.compare([latin1('exists'), ...KEYS, ...VALUES.map(latin1)]);
    const [ours, theirs] = await this.#both(argv);
    const isQueued = ours.value === 'QUEUED' && theirs.value === 'QUEUED';
    // A cursor of the one says nothing to the other.
    const isScan = name === 'scan' && !isQueued && isPage(ours.value) && isPage(theirs.value);
    if (isScan && latin1Of(argv[1] as Uint8Array) !== '0') return;
    if (isScan) await this.#scan(argv, ours, theirs);
    else this.#comparison.compareReplies(argv, ours, theirs, this.#queued ?? []);
    this.#follow(name, argv, isQueued);
    if (name !== 'randomkey') return;
    for (const { value } of [ours, theirs]) {
      if (value instanceof Buffer) await this.compare([latin1('exists'), value]);
    }
  }

  async #both(argv: Argv): Promise<[Frame, Frame]> {
    const start = performance.now();
    const frames = [await this.#ours.send(argv), await this.#theirs.send(argv)] as const;
    const { apartMs } = this.#comparison;
    this.#comparison.apartMs = Math.max(apartMs, Math.ceil(performance.now() - start));
    return [...frames];
  }

  /** Both are scanned to their ends. */
  async #scan(argv: Argv, ours: Frame, theirs: Frame): Promise<void> {
    const found = await Promise.all([
      scanned(this.#ours, argv, ours),
      scanned(this.#theirs, argv, theirs),
    ]);
    const frames = found.map((names) => ({ raw: Buffer.from(names.join('\n')), value: names }));
    this.#comparison.compareReplies(argv, frames[0] as Frame, frames[1] as Frame, []);
  }

  #follow(name: string, argv: Argv, isQueued: boolean): void {
    if (isQueued) this.#queued?.push(argv);
    else if (name === 'multi' && argv.length === 1) this.#queued ??= [];
    else if ((name === 'exec' || name === 'discard') && argv.length === 1) this.#queued = undefined;
  }
}

async function scanned(connection: Connection, argv: Argv, first: Frame): Promise<string[]> {
  const names = new Set<string>();
  let page = first.value as [Buffer, Buffer[]];
  for (;;) {
    for (const name of page[1]) names.add(name.toString('hex'));
    if (page[0].toString() === '0') return [...names].sort();
    const [scan, , ...options] = argv;
    const next = await connection.send([scan as Uint8Array, page[0], ...options]);
    page = next.value as [Buffer, Buffer[]];
  }
}

function isPage(value: Value): boolean {
  return Array.isArray(value) && value.length === 2 && Array.isArray(value[1]);
}

function nameOf(argv: Argv): string {
  return latin1Of(argv[0] as Uint8Array).toLowerCase();
}

function latin1Of(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

function areNear(a: Value, b: Value, tolerance: number): boolean {
  // Beyond 2^53 a time of ours is kept to half a second.
  if (typeof a === 'bigint' && typeof b === 'bigint') {
    return Math.abs(Number(a - b)) <= tolerance + 512;
  }
  return typeof a === 'number' && typeof b === 'number' && a > 0 && Math.abs(a - b) <= tolerance;
}

function areSameSets(a: Value, b: Value): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return false;
  const sorted = [a, b].map((values) => values.map((it) => inspect(it)).sort());
  return inspect(sorted[0]) === inspect(sorted[1]);
}

function areArrays(
  a: Value,
  b: Value,
  agree: (at: number, a: Value, b: Value) => boolean,
): boolean {
  if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
  return a.every((it, at) => agree(at, it, b[at] as Value));
}

function errorOf(value: Value): string | undefined {
  return value !== null && typeof value === 'object' && 'error' in value ? value.error : undefined;
}

/** Ours: the state machine in this process, or a whole server. */
async function startOurs(isServed: boolean): Promise<RedisServer> {
  if (isServed) return (await import('./served.js')).startServed();
  return new (await import('./machine-server.js')).WholeServer(5);
}

async function main(commands: number, seed: number, isServed: boolean): Promise<void> {
  const reason = whyNoRedis();
  if (reason !== undefined) throw new Error(reason);
  const ours = await startOurs(isServed);
  const redis = await startRedis();
  try {
    const result = await compareServers(ours, redis, { commands, seed });
    for (const { argv, ours, theirs } of result.differences) {
      console.log(`${argv}\n  ours:   ${inspect(ours)}\n  theirs: ${inspect(theirs)}`);
    }
    const rarest = [...result.byCommand].sort(([, a], [, b]) => a - b).slice(0, 5);
    console.log(`${result.compared} commands compared, seed ${seed}, rarest ${rarest.join(' ')}`);
    console.log(`${result.differences.length} differences`);
    if (result.differences.length > 0) process.exitCode = 1;
  } finally {
    await ours.stop();
    await redis.stop();
  }
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  await main(
    Number(process.argv[2] ?? 20_000),
    Number(process.argv[3] ?? 1),
    process.argv[4] === 'tcp',
  );
}
