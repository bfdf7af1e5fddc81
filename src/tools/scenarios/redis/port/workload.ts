/**
 * The tasks of the simulated Redis clients and the checks on their replies. Like real clients, they
 * see only the commands that they send and the bytes that they receive.
 */
import type { HistoryOperation } from '../../../sim/history.js';
import type { Simulation } from '../../../sim/simulation.js';
import type { PlainReply } from '../encoding.js';
import {
  amountOf,
  type Counter,
  Counters,
  type Problem,
  type Verdict,
  verdictOf,
} from './counters.js';
import type { RespClient } from './resp-client.js';
import { isAsExpected, type Line, Script } from './script.js';

const NANOS = 1000;

/** Matches the errors for a command that the store refused or did not finish in time. */
const STORE_ERROR = new RegExp(
  '^-(TRYAGAIN|CROSSSLOT|DISKFULL|EXECABORT|' +
    'ERR (No leader|The (server|session|store)|Not all shards)) ',
);

/** Longer than the values of scripts, whose writes to several shards cannot be uploaded. */
const PADDED_LENGTH = 200;

export interface WorkloadPlan {
  /** The number of keys that are checked for linearizability. */
  readonly keys: number;
  /** The maximum number of commands in a script. */
  readonly scriptMax: number;
}

export class Workload {
  readonly history: HistoryOperation[] = [];
  readonly #sim: Simulation;
  readonly #plan: WorkloadPlan;
  readonly #fail: (invariant: string, detail: string) => void;
  readonly #single = new Counters('t');
  /** Pairs of keys that are incremented atomically. */
  readonly #pairs = new Counters('p');
  /** Pairs in two shards. Their transactions need both shards in one group, and not moving. */
  readonly #crossShard = new Counters('d');
  #count = 0;

  constructor(sim: Simulation, plan: WorkloadPlan, fail: (id: string, detail: string) => void) {
    this.#sim = sim;
    this.#plan = plan;
    this.#fail = fail;
  }

  begin(client: RespClient): void {
    const roll = client.random.below(100);
    if (roll < 22) this.#increment(client);
    else if (roll < 30) this.#incrementInSession(client);
    else if (roll < 36) this.#incrementPair(client, this.#pairs.open);
    else if (roll < 40) this.#incrementPair(client, this.#crossShard.open);
    else if (roll < 50) this.#incrementWithWatch(client);
    else if (roll < 58) this.#readCounter(client);
    else if (roll < 75) this.#record(client);
    else if (roll < 79) this.#writeSeveral(client);
    else if (roll < 96) this.#script(client);
    else if (roll < 99) this.#scan(client);
    else this.#flood(client);
  }

  /** Reads and checks every counter at the end of the run. */
  sendFinalRequests(client: RespClient): void {
    for (const counter of this.#single.all) this.#mustRead(client, counter, counter.key);
    for (const counter of [...this.#pairs.all, ...this.#crossShard.all]) {
      for (const key of keysOfPair(counter)) this.#mustRead(client, counter, key);
    }
  }

  #mustRead(client: RespClient, counter: Counter, key: string): void {
    client.later(() => {
      const known = counter.done;
      client.send(`GET ${key}`, (reply) => {
        if (verdictOf(reply) === 'done') this.#check(client, counter.check(reply ?? null, known));
        else this.#mustRead(client, counter, key);
      });
    });
  }

  #check(client: RespClient, wrong: Problem | undefined): void {
    if (wrong !== undefined) this.#fail(wrong[0], `${client.name}: ${wrong[1]}`);
  }

  #settle(client: RespClient, counter: Counter, place: number, verdict: Verdict): void {
    this.#check(client, counter.settle(place, verdict));
  }

  // ---- counters

  /** Sometimes retries a refused command, as client libraries do. */
  #increment(client: RespClient): void {
    const counter = this.#single.open;
    const place = counter.issue();
    const send = (): void => {
      const known = counter.done;
      client.send(`INCRBY ${counter.key} ${amountOf(place)}`, (reply) => {
        const verdict = verdictOf(reply);
        this.#sim.sometimes(`port: INCRBY ${verdict}`);
        if (verdict === 'never' && client.random.bernoulli(1, 2)) {
          client.later(send);
          return;
        }
        this.#settle(client, counter, place, verdict);
        if (verdict === 'done') this.#check(client, counter.check(reply as number, known));
      });
    };
    send();
  }

  /** Retries on any connection until it gets a reply. */
  #incrementInSession(client: RespClient): void {
    const session = `${client.name}.${++this.#count}`;
    const counter = this.#single.open;
    const place = counter.issue();
    const command = `INCRBY ${counter.key} ${amountOf(place)}`;
    const send = (): void => {
      client.send(`CONCLAVE.SESSION ${session} 1 ${command}`, (reply) => {
        if (verdictOf(reply) !== 'done') {
          this.#sim.sometimes('port: numbered command sent again');
          client.later(send);
          return;
        }
        this.#settle(client, counter, place, 'done');
        // An earlier copy may have been executed long ago.
        this.#check(client, counter.check(reply as number, 0));
      });
    };
    send();
  }

  /** Increments both keys in one transaction. */
  #incrementPair(client: RespClient, counter: Counter): void {
    const place = counter.issue();
    const [a, b] = keysOfPair(counter);
    const known = counter.done;
    client.send('MULTI', () => {});
    for (const key of [a, b]) client.send(`INCRBY ${key} ${amountOf(place)}`, () => {});
    client.send('EXEC', (reply) => {
      const verdict = this.#verdictOfExec(client, reply, false);
      if (isCrossShard(counter)) this.#sim.sometimes(`port: transaction on two shards ${verdict}`);
      this.#settle(client, counter, place, verdict);
      if (verdict === 'done') this.#checkPair(client, counter, reply as PlainReply, known);
    });
  }

  #checkPair(client: RespClient, counter: Counter, reply: PlainReply, known: number): void {
    const [a, b] = reply as readonly PlainReply[];
    if (Number(a) !== Number(b)) {
      this.#fail('S14', `${client.name} saw half a transaction on '${counter.key}': ${a} and ${b}`);
    }
    this.#check(client, counter.check(a ?? null, known));
  }

  /** Reads a counter, and overwrites it unless another client has written meanwhile. */
  #incrementWithWatch(client: RespClient): void {
    const counter = this.#single.open;
    const { key } = counter;
    const known = counter.done;
    client.isExclusive = true;
    let isWatched = false;
    client.send(`WATCH ${key}`, (reply) => {
      isWatched = reply === '+OK';
    });
    client.send(`GET ${key}`, (reply) => {
      if (!isWatched || verdictOf(reply) !== 'done') {
        client.isExclusive = false;
        client.send('UNWATCH', () => {});
        return;
      }
      this.#check(client, counter.check(reply ?? null, known));
      this.#writeWatched(client, counter, Number(reply ?? 0));
    });
  }

  #writeWatched(client: RespClient, counter: Counter, before: number): void {
    if (counter.isFull || client.random.bernoulli(1, 4)) {
      const isInTransaction = client.random.bernoulli(1, 2);
      if (isInTransaction) client.send('MULTI', () => {});
      client.send(isInTransaction ? 'DISCARD' : 'UNWATCH', () => {});
      client.isExclusive = false;
      return;
    }
    const place = counter.issue();
    client.send('MULTI', () => {});
    client.send(`SET ${counter.key} ${before + amountOf(place)}`, () => {});
    client.send('EXEC', (reply) => {
      client.isExclusive = false;
      const verdict = this.#verdictOfExec(client, reply, true);
      this.#sim.sometimes(
        `port: EXEC of what was watched: ${reply === null ? 'refused' : verdict}`,
      );
      this.#settle(client, counter, place, verdict);
    });
  }

  #verdictOfExec(client: RespClient, reply: PlainReply | undefined, isWatching: boolean): Verdict {
    if (reply !== null) return verdictOf(reply);
    if (!isWatching) this.#fail('S14', `${client.name} watches no key, but its EXEC was aborted`);
    return 'never';
  }

  /** Reads both keys in one transaction. */
  #readCrossShard(client: RespClient): void {
    const counter = this.#crossShard.open;
    const known = counter.done;
    client.send('MULTI', () => {});
    for (const key of keysOfPair(counter)) client.send(`GET ${key}`, () => {});
    client.send('EXEC', (reply) => {
      if (reply === undefined || verdictOf(reply) !== 'done') return;
      this.#checkPair(client, counter, reply, known);
    });
  }

  #readCounter(client: RespClient): void {
    if (client.random.bernoulli(1, 4)) {
      this.#readCrossShard(client);
      return;
    }
    const isPair = client.random.bernoulli(1, 2);
    const counter = isPair ? this.#pairs.open : this.#single.open;
    const known = counter.done;
    const words = isPair ? `MGET ${keysOfPair(counter).join(' ')}` : `GET ${counter.key}`;
    client.send(words, (reply) => {
      if (reply === undefined || verdictOf(reply) !== 'done') return;
      if (isPair) this.#checkPair(client, counter, reply, known);
      else this.#check(client, counter.check(reply, known));
    });
  }

  // ---- histories

  #record(client: RespClient): void {
    const { random } = client;
    const key = `k${random.below(this.#plan.keys)}`;
    const op = random.pick(['get', 'get', 'put', 'append', 'delete'] as const);
    const hasValue = op === 'put' || op === 'append';
    // Under small limits, a padded value is uploaded and read in chunks.
    const length = this.#count % 4 === 0 ? PADDED_LENGTH : 0;
    const value = hasValue ? `${client.name}.${++this.#count};`.padStart(length, '_') : undefined;
    const words = { get: 'GET', put: 'SET', append: 'APPEND', delete: 'DEL' }[op];
    const call = this.#sim.now * NANOS;
    client.send(`${words} ${key}${value === undefined ? '' : ` ${value}`}`, (reply) => {
      const result = resultOf(op, reply);
      const end = result === null ? null : this.#sim.now * NANOS;
      const caller = `${client.name}.${++this.#count}`;
      const operation = { client: caller, op, key, ...(value !== undefined && { value }) };
      this.history.push({ ...operation, result, call, return: end });
    });
  }

  // ---- scripts

  #prefix(client: RespClient): string {
    return `s${client.name}.${++this.#count}.`;
  }

  /** After a store error the keys' values are unknown, so later replies are not compared. */
  #script(client: RespClient): void {
    const { random } = client;
    const prefix = this.#prefix(client);
    // Half of the scripts keep all keys in one shard.
    const script = new Script(random.bernoulli(1, 2) ? `{${prefix}}` : prefix, random);
    const count = 1 + random.below(random.bernoulli(1, 10) ? this.#plan.scriptMax : 12);
    this.#follow(client, script.lines(count));
  }

  #flood(client: RespClient): void {
    this.#follow(client, new Script(this.#prefix(client), client.random).flood());
  }

  #follow(client: RespClient, lines: readonly Line[]): void {
    let isKnown = true;
    for (const line of lines) {
      client.send(line.words, (reply) => {
        if (reply === undefined) return;
        if (typeof reply === 'string' && STORE_ERROR.test(reply) && line.isLocal !== true) {
          isKnown = false;
        } else if (isKnown || line.isLocal === true) this.#compare(client, line, reply);
      });
    }
  }

  #compare(client: RespClient, { words, expected }: Line, reply: PlainReply): void {
    if (isAsExpected(reply, expected)) return;
    const [given, wanted] = [reply, expected].map((it) => JSON.stringify(it).slice(0, 200));
    this.#fail(
      'S14',
      `${client.name} sent '${words.slice(0, 100)}' and got ${given}, not ${wanted}`,
    );
  }

  /** An MSET that is reported as failed must not have written to any shard. */
  #writeSeveral(client: RespClient): void {
    const prefix = this.#prefix(client);
    const keys = Array.from({ length: 4 }, (_, at) => `${prefix}${at}`);
    const look = (): void => {
      client.send(`MGET ${keys.join(' ')}`, (reply) => {
        if (reply === undefined || verdictOf(reply) !== 'done') return;
        this.#sim.sometimes('port: none of several keys written');
        const written = (reply as readonly PlainReply[]).filter((it) => it !== null);
        if (written.length === 0) return;
        this.#fail(
          'S14',
          `${client.name} was told that MSET failed, but it wrote ${written.length} keys`,
        );
      });
    };
    client.send(`MSET ${keys.map((key) => `${key} 1`).join(' ')}`, (reply) => {
      const verdict = verdictOf(reply);
      if (verdict === 'never') client.later(look);
      else if (reply !== undefined) client.send(`DEL ${keys.join(' ')}`, () => {});
    });
  }

  /** SCAN must find every key that exists for the whole scan. */
  #scan(client: RespClient): void {
    const prefix = this.#prefix(client);
    const keys = Array.from({ length: 2 + client.random.below(5) }, (_, at) => `${prefix}${at}`);
    const found = new Set<PlainReply>();
    client.isExclusive = true;
    const end = (): void => {
      client.isExclusive = false;
      client.send(`DEL ${keys.join(' ')}`, () => {});
    };
    const next = (cursor: string): void => {
      client.send(`SCAN ${cursor} MATCH ${prefix}* COUNT 2`, (reply) => {
        if (reply === undefined) return;
        if (!Array.isArray(reply)) return end();
        const [after, names] = reply as unknown as readonly [string, readonly string[]];
        for (const name of names) found.add(name);
        if (after !== '0') return next(after);
        const missing = keys.filter((key) => !found.has(key));
        if (missing.length > 0) this.#fail('S14', `${client.name}: SCAN did not find [${missing}]`);
        else this.#sim.sometimes('port: all shards scanned');
        end();
      });
    };
    client.send(`MSET ${keys.map((key) => `${key} 1`).join(' ')}`, (reply) => {
      if (reply === '+OK') next('0');
      else if (reply !== undefined) end();
    });
  }
}

/** A hash tag puts both keys in one shard, unless the pair is a cross-shard one. */
function keysOfPair(counter: Counter): readonly [string, string] {
  const { key } = counter;
  return isCrossShard(counter) ? [`${key}a`, `${key}b`] : [`{${key}}a`, `{${key}}b`];
}

function isCrossShard({ key }: Counter): boolean {
  return key.startsWith('d');
}

function resultOf(op: string, reply: PlainReply | undefined): HistoryOperation['result'] {
  const verdict = verdictOf(reply);
  if (verdict === 'unknown') return null;
  if (verdict === 'never') return { ok: false, error: 'refused' };
  return op === 'get' ? { ok: true, value: reply as string | null } : { ok: true };
}
