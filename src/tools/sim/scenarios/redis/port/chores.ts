/**
 * The tasks of the simulated Redis clients and the checks on their replies. Like real clients, they
 * see only the commands that they send and the bytes that they receive.
 */
import type { HistoryOperation } from '../../../history.js';
import type { Simulation } from '../../../simulation.js';
import type { PlainReply } from '../words.js';
import { isAsExpected, type Line, Script } from './script.js';
import type { Talker } from './talker.js';
import { amountOf, Tallies, type Tally, type Verdict, verdictOf, type Wrong } from './tally.js';

const NANOS = 1000;

/** An error that says that the store did not do its part, or not in time. */
const OF_STORE = new RegExp(
  '^-(TRYAGAIN|CROSSSLOT|DISKFULL|EXECABORT|' +
    'ERR (No leader|The (server|session|store)|Not all shards)) ',
);

export interface ChoresPlan {
  /** Keys with a history. */
  readonly keys: number;
  /** Lines of a script are at most so many. */
  readonly scriptMax: number;
}

export class Chores {
  readonly history: HistoryOperation[] = [];
  readonly #sim: Simulation;
  readonly #plan: ChoresPlan;
  readonly #fail: (invariant: string, detail: string) => void;
  readonly #single = new Tallies('t');
  /** Two keys that are raised together, or not at all. */
  readonly #pairs = new Tallies('p');
  /** The same in two shards: not while they are in two groups, or on their way. */
  readonly #distant = new Tallies('d');
  #count = 0;

  constructor(sim: Simulation, plan: ChoresPlan, fail: (id: string, detail: string) => void) {
    this.#sim = sim;
    this.#plan = plan;
    this.#fail = fail;
  }

  begin(talker: Talker): void {
    const die = talker.random.below(100);
    if (die < 22) this.#raise(talker);
    else if (die < 30) this.#raiseNumbered(talker);
    else if (die < 36) this.#raisePair(talker, this.#pairs.open);
    else if (die < 40) this.#raisePair(talker, this.#distant.open);
    else if (die < 50) this.#raiseWatching(talker);
    else if (die < 58) this.#readTally(talker);
    else if (die < 75) this.#record(talker);
    else if (die < 79) this.#writeSeveral(talker);
    else if (die < 96) this.#script(talker);
    else if (die < 99) this.#scan(talker);
    else this.#flood(talker);
  }

  /** In the end every counter must be read, and right. */
  demand(talker: Talker): void {
    for (const tally of this.#single.all) this.#mustRead(talker, tally, tally.key);
    for (const tally of [...this.#pairs.all, ...this.#distant.all]) {
      for (const key of keysOfPair(tally)) this.#mustRead(talker, tally, key);
    }
  }

  #mustRead(talker: Talker, tally: Tally, key: string): void {
    talker.later(() => {
      const known = tally.done;
      talker.say(`GET ${key}`, (reply) => {
        if (verdictOf(reply) === 'done') this.#judge(talker, tally.judge(reply ?? null, known));
        else this.#mustRead(talker, tally, key);
      });
    });
  }

  #judge(talker: Talker, wrong: Wrong | undefined): void {
    if (wrong !== undefined) this.#fail(wrong[0], `${talker.name}: ${wrong[1]}`);
  }

  #settle(talker: Talker, tally: Tally, place: number, verdict: Verdict): void {
    this.#judge(talker, tally.settle(place, verdict));
  }

  // ---- counters

  /** A command that had no effect may be sent again, and clients do so by themselves. */
  #raise(talker: Talker): void {
    const tally = this.#single.open;
    const place = tally.issue();
    const say = (): void => {
      const known = tally.done;
      talker.say(`INCRBY ${tally.key} ${amountOf(place)}`, (reply) => {
        const verdict = verdictOf(reply);
        this.#sim.sometimes(`port: INCRBY ${verdict}`);
        if (verdict === 'never' && talker.random.chance(1, 2)) {
          talker.later(say);
          return;
        }
        this.#settle(talker, tally, place, verdict);
        if (verdict === 'done') this.#judge(talker, tally.judge(reply as number, known));
      });
    };
    say();
  }

  /** Sent again until it is answered, on whatever connection. */
  #raiseNumbered(talker: Talker): void {
    const session = `${talker.name}.${++this.#count}`;
    const tally = this.#single.open;
    const place = tally.issue();
    const command = `INCRBY ${tally.key} ${amountOf(place)}`;
    const say = (): void => {
      talker.say(`CONCLAVE.SESSION ${session} 1 ${command}`, (reply) => {
        if (verdictOf(reply) !== 'done') {
          this.#sim.sometimes('port: numbered command sent again');
          talker.later(say);
          return;
        }
        this.#settle(talker, tally, place, 'done');
        // An earlier copy may have been executed long ago.
        this.#judge(talker, tally.judge(reply as number, 0));
      });
    };
    say();
  }

  /** In a transaction, whose commands take effect together. */
  #raisePair(talker: Talker, tally: Tally): void {
    const place = tally.issue();
    const [a, b] = keysOfPair(tally);
    const known = tally.done;
    talker.say('MULTI', () => {});
    for (const key of [a, b]) talker.say(`INCRBY ${key} ${amountOf(place)}`, () => {});
    talker.say('EXEC', (reply) => {
      const verdict = this.#verdictOfExec(talker, reply, false);
      if (isDistant(tally)) this.#sim.sometimes(`port: transaction on two shards ${verdict}`);
      this.#settle(talker, tally, place, verdict);
      if (verdict === 'done') this.#judgePair(talker, tally, reply as PlainReply, known);
    });
  }

  #judgePair(talker: Talker, tally: Tally, reply: PlainReply, known: number): void {
    const [a, b] = reply as readonly PlainReply[];
    if (Number(a) !== Number(b)) {
      this.#fail('S14', `${talker.name} saw half a transaction on '${tally.key}': ${a} and ${b}`);
    }
    this.#judge(talker, tally.judge(a ?? null, known));
  }

  /** Reads a counter, and writes it anew if nobody has written meanwhile. */
  #raiseWatching(talker: Talker): void {
    const tally = this.#single.open;
    const { key } = tally;
    const known = tally.done;
    talker.isAlone = true;
    let isWatched = false;
    talker.say(`WATCH ${key}`, (reply) => {
      isWatched = reply === '+OK';
    });
    talker.say(`GET ${key}`, (reply) => {
      if (!isWatched || verdictOf(reply) !== 'done') {
        talker.isAlone = false;
        talker.say('UNWATCH', () => {});
        return;
      }
      this.#judge(talker, tally.judge(reply ?? null, known));
      this.#writeWatched(talker, tally, Number(reply ?? 0));
    });
  }

  #writeWatched(talker: Talker, tally: Tally, before: number): void {
    if (tally.isFull || talker.random.chance(1, 4)) {
      const isInTransaction = talker.random.chance(1, 2);
      if (isInTransaction) talker.say('MULTI', () => {});
      talker.say(isInTransaction ? 'DISCARD' : 'UNWATCH', () => {});
      talker.isAlone = false;
      return;
    }
    const place = tally.issue();
    talker.say('MULTI', () => {});
    talker.say(`SET ${tally.key} ${before + amountOf(place)}`, () => {});
    talker.say('EXEC', (reply) => {
      talker.isAlone = false;
      const verdict = this.#verdictOfExec(talker, reply, true);
      this.#sim.sometimes(
        `port: EXEC of what was watched: ${reply === null ? 'refused' : verdict}`,
      );
      this.#settle(talker, tally, place, verdict);
    });
  }

  #verdictOfExec(talker: Talker, reply: PlainReply | undefined, isWatching: boolean): Verdict {
    if (reply !== null) return verdictOf(reply);
    if (!isWatching) this.#fail('S14', `${talker.name} watches nothing, and EXEC was refused`);
    return 'never';
  }

  /** Both at one time, or neither. */
  #readDistant(talker: Talker): void {
    const tally = this.#distant.open;
    const known = tally.done;
    talker.say('MULTI', () => {});
    for (const key of keysOfPair(tally)) talker.say(`GET ${key}`, () => {});
    talker.say('EXEC', (reply) => {
      if (reply === undefined || verdictOf(reply) !== 'done') return;
      this.#judgePair(talker, tally, reply, known);
    });
  }

  #readTally(talker: Talker): void {
    if (talker.random.chance(1, 4)) {
      this.#readDistant(talker);
      return;
    }
    const isPair = talker.random.chance(1, 2);
    const tally = isPair ? this.#pairs.open : this.#single.open;
    const known = tally.done;
    const words = isPair ? `MGET ${keysOfPair(tally).join(' ')}` : `GET ${tally.key}`;
    talker.say(words, (reply) => {
      if (reply === undefined || verdictOf(reply) !== 'done') return;
      if (isPair) this.#judgePair(talker, tally, reply, known);
      else this.#judge(talker, tally.judge(reply, known));
    });
  }

  // ---- histories

  #record(talker: Talker): void {
    const { random } = talker;
    const key = `k${random.below(this.#plan.keys)}`;
    const op = random.pick(['get', 'get', 'put', 'append', 'delete'] as const);
    const hasValue = op === 'put' || op === 'append';
    const value = hasValue ? `${talker.name}.${++this.#count};` : undefined;
    const words = { get: 'GET', put: 'SET', append: 'APPEND', delete: 'DEL' }[op];
    const call = this.#sim.now * NANOS;
    talker.say(`${words} ${key}${value === undefined ? '' : ` ${value}`}`, (reply) => {
      const result = resultOf(op, reply);
      const end = result === null ? null : this.#sim.now * NANOS;
      const client = `${talker.name}.${++this.#count}`;
      const operation = { client, op, key, ...(value !== undefined && { value }) };
      this.history.push({ ...operation, result, call, return: end });
    });
  }

  // ---- scripts

  #prefix(talker: Talker): string {
    return `s${talker.name}.${++this.#count}.`;
  }

  /** After an error of the store nobody knows any more what the keys hold. */
  #script(talker: Talker): void {
    const { random } = talker;
    const prefix = this.#prefix(talker);
    // In every other one all keys are in one shard.
    const script = new Script(random.chance(1, 2) ? `{${prefix}}` : prefix, random);
    const count = 1 + random.below(random.chance(1, 10) ? this.#plan.scriptMax : 12);
    this.#follow(talker, script.lines(count));
  }

  #flood(talker: Talker): void {
    this.#follow(talker, new Script(this.#prefix(talker), talker.random).flood());
  }

  #follow(talker: Talker, lines: readonly Line[]): void {
    let isKnown = true;
    for (const line of lines) {
      talker.say(line.words, (reply) => {
        if (reply === undefined) return;
        if (typeof reply === 'string' && OF_STORE.test(reply) && line.isLocal !== true) {
          isKnown = false;
        } else if (isKnown || line.isLocal === true) this.#compare(talker, line, reply);
      });
    }
  }

  #compare(talker: Talker, { words, expected }: Line, reply: PlainReply): void {
    if (isAsExpected(reply, expected)) return;
    const [given, wanted] = [reply, expected].map((it) => JSON.stringify(it).slice(0, 200));
    this.#fail('S14', `${talker.name} sent '${words.slice(0, 100)}': ${given}, not ${wanted}`);
  }

  /** Shards write their parts by themselves: what is said not to be done is done by none. */
  #writeSeveral(talker: Talker): void {
    const prefix = this.#prefix(talker);
    const keys = Array.from({ length: 4 }, (_, at) => `${prefix}${at}`);
    const look = (): void => {
      talker.say(`MGET ${keys.join(' ')}`, (reply) => {
        if (reply === undefined || verdictOf(reply) !== 'done') return;
        this.#sim.sometimes('port: none of several keys written');
        const written = (reply as readonly PlainReply[]).filter((it) => it !== null);
        if (written.length === 0) return;
        this.#fail('S14', `${talker.name} was told that MSET had no effect, and it had`);
      });
    };
    talker.say(`MSET ${keys.map((key) => `${key} 1`).join(' ')}`, (reply) => {
      const verdict = verdictOf(reply);
      if (verdict === 'never') talker.later(look);
      else if (reply !== undefined) talker.say(`DEL ${keys.join(' ')}`, () => {});
    });
  }

  /** All keys that are there throughout are found. */
  #scan(talker: Talker): void {
    const prefix = this.#prefix(talker);
    const keys = Array.from({ length: 2 + talker.random.below(5) }, (_, at) => `${prefix}${at}`);
    const found = new Set<PlainReply>();
    talker.isAlone = true;
    const end = (): void => {
      talker.isAlone = false;
      talker.say(`DEL ${keys.join(' ')}`, () => {});
    };
    const next = (cursor: string): void => {
      talker.say(`SCAN ${cursor} MATCH ${prefix}* COUNT 2`, (reply) => {
        if (reply === undefined) return;
        if (!Array.isArray(reply)) return end();
        const [after, names] = reply as unknown as readonly [string, readonly string[]];
        for (const name of names) found.add(name);
        if (after !== '0') return next(after);
        const missing = keys.filter((key) => !found.has(key));
        if (missing.length > 0) this.#fail('S14', `${talker.name}: SCAN did not find [${missing}]`);
        else this.#sim.sometimes('port: all shards scanned');
        end();
      });
    };
    talker.say(`MSET ${keys.map((key) => `${key} 1`).join(' ')}`, (reply) => {
      if (reply === '+OK') next('0');
      else if (reply !== undefined) end();
    });
  }
}

/** In one shard, or in any. */
function keysOfPair(tally: Tally): readonly [string, string] {
  const { key } = tally;
  return isDistant(tally) ? [`${key}a`, `${key}b`] : [`{${key}}a`, `{${key}}b`];
}

function isDistant({ key }: Tally): boolean {
  return key.startsWith('d');
}

function resultOf(op: string, reply: PlainReply | undefined): HistoryOperation['result'] {
  const verdict = verdictOf(reply);
  if (verdict === 'unknown') return null;
  if (verdict === 'never') return { ok: false, error: 'refused' };
  return op === 'get' ? { ok: true, value: reply as string | null } : { ok: true };
}
