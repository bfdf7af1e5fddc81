/**
 * The workload of the `redis` scenario. Clients read and write strings, do versioned puts, transfer
 * amounts in transactions, increment a counter with numbered and retried commands, set expiring
 * keys, and send miscellaneous commands.
 */
import type { Client } from '../../../../actors/client/client.js';
import type { ClientSettings } from '../../../../actors/client/host.js';
import type { Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Watched } from '../../../services/redis/store/request.js';
import type { HistoryOperation } from '../../sim/history.js';
import type { Simulation } from '../../sim/simulation.js';
import { connectClient } from '../sim-client.js';
import { ACCOUNTS, type ClientCheckers, COUNTER } from './client-checkers.js';
import {
  command,
  evaluate,
  type PlainReply,
  replyOf,
  transaction,
  versionsOf,
  watched,
} from './encoding.js';
import { fill, MISC_COMMANDS } from './misc-commands.js';
import { largeValue, type Sequence, watchDeleted } from './sequences.js';

const NANOS = 1000;

/** Runs the command in its arguments. */
const CALL_SCRIPT = 'return redis.call(unpack(ARGV))';
/** Moves a random amount between two accounts in separate steps, and returns both balances. */
const TRANSFER_SCRIPT = `
  local amount = math.random(9)
  for at, sign in ipairs({ -1, 1 }) do
    local balance = tonumber(redis.call('GET', KEYS[at]) or 0)
    redis.call('SET', KEYS[at], balance + sign * amount)
  end
  return redis.call('MGET', KEYS[1], KEYS[2])`;

export interface RedisPlan {
  /** The number of concurrent operations. */
  readonly slots: number;
  readonly thinkMicros: number;
  readonly keys: number;
  readonly requestMicros: number;
  /** The timeout of an operation, including its retries. 0 means no timeout. */
  readonly timeoutMicros: number;
  readonly ttlMillis: number;
  /** Whether the replicas have a Lua interpreter. */
  readonly hasScripts: boolean;
}

export interface RedisWorld {
  readonly sim: Simulation;
  readonly clientChecks: ClientCheckers;
  readonly settings: ClientSettings;
}

/** `reply` is undefined if the request failed or its outcome is unknown. */
type OnReply = (reply: PlainReply | undefined, outcome: Outcome) => void;

type Model = 'kv' | 'versioned-kv';
type Operation = Pick<HistoryOperation, 'op' | 'key' | 'value' | 'version'>;
type Result = HistoryOperation['result'];

export class RedisSimClient {
  readonly name: string;
  readonly histories: Record<Model, HistoryOperation[]> = { kv: [], 'versioned-kv': [] };
  done = 0;
  readonly #world: RedisWorld;
  readonly #plan: RedisPlan;
  readonly #random: Prng;
  readonly #client: Client;
  #isOver = false;
  #open = 0;
  #values = 0;
  readonly #versions = new Map<string, number>();
  readonly #sequences = new Map<string, number>();

  constructor(name: string, world: RedisWorld, plan: RedisPlan) {
    this.name = name;
    this.#world = world;
    this.#plan = plan;
    const { sim, settings } = world;
    this.#random = sim.stream(`client.${name}`);
    const flushMicros = () => this.#random.below(3);
    const { requestMicros } = plan;
    this.#client = connectClient(sim, name, { settings, requestMicros, flushMicros }).client;
    for (let slot = 1; slot <= plan.slots; slot++) this.#scheduleNext(`${name}.${slot}`);
  }

  get pendingCount(): number {
    return this.#open;
  }

  /** Starts no more operations. Pending operations still finish. */
  stop(): void {
    this.#isOver = true;
  }

  sendFinalRequests(): void {
    if (!this.#world.sim.kernel.choices.allowsGroup('last-calls')) return;
    this.#increment(`${this.name}.last`, () => {});
    this.#readBalances(() => {});
  }

  #scheduleNext(slot: string): void {
    this.#world.sim.after(1 + this.#random.exponential(this.#plan.thinkMicros), () => {
      if (!this.#isOver) this.#act(slot, () => this.#scheduleNext(slot));
    });
  }

  #act(slot: string, then: () => void): void {
    const roll = this.#random.below(100);
    if (!this.#world.sim.kernel.choices.allowsGroup(this.name)) then();
    else if (roll < 1) this.#runSequence(largeValue, then);
    else if (roll < 4) this.#runSequence(watchDeleted, then);
    else if (roll < 10 && this.#plan.hasScripts) this.#transferByScript(then);
    else if (roll < 35) this.#string(slot, then);
    else if (roll < 50) this.#versioned(slot, then);
    else if (roll < 62) this.#increment(slot, then);
    else if (roll < 70) this.#transfer(then);
    else if (roll < 76) this.#transferWatching(then);
    else if (roll < 80) this.#readBalances(then);
    else if (roll < 90) this.#expiring(then);
    else this.#miscCommand(then);
  }

  #ask(kind: RequestKind, bytes: Uint8Array, onReply: OnReply): void {
    const { sim } = this.#world;
    const words = String.fromCharCode(...bytes.subarray(0, 80)).replace(/[^!-~]+/g, ' ');
    sim.kernel.choices.require('operation', this.name, `sends ${words}`);
    this.#open++;
    const request = this.#client.ask(kind, bytes, (outcome) => {
      this.#open--;
      if (outcome.ok) this.done++;
      else sim.sometimes(`redis: outcome ${outcome.error}`);
      const reply = outcome.ok ? replyOf(outcome.result) : undefined;
      sim.kernel.narrator?.say(this.name, `gets ${JSON.stringify(reply) ?? 'no reply'}`);
      onReply(reply, outcome);
    });
    // After the faults, every request must get a reply, so there is no timeout.
    const timeoutMicros = this.#isOver ? 0 : this.#plan.timeoutMicros;
    if (timeoutMicros > 0) sim.after(timeoutMicros, () => this.#client.giveUp(request));
  }

  /** Sends an operation and records it in a history. */
  #record(
    { client, model, operation }: { client: string; model: Model; operation: Operation },
    { kind, bytes }: { kind: RequestKind; bytes: Uint8Array },
    resultOf: (reply: PlainReply) => Result,
    then: () => void,
  ): void {
    const { sim } = this.#world;
    const call = sim.now * NANOS;
    this.#ask(kind, bytes, (reply, outcome) => {
      const failed = outcome.ok || outcome.isUnknown ? null : { ok: false, error: outcome.error };
      const result = reply === undefined ? failed : resultOf(reply);
      const end = result === null ? null : sim.now * NANOS;
      this.histories[model].push({ client, ...operation, result, call, return: end });
      then();
    });
  }

  #key(prefix: string): string {
    return `${prefix}${this.#random.below(this.#plan.keys)}`;
  }

  #value(): string {
    return `${this.name}.${++this.#values};`;
  }

  #string(client: string, then: () => void): void {
    const key = this.#key('k');
    const [op, line] = this.#random.pick([
      ['get', `GET ${key}`],
      ['get', `GETRANGE ${key} 0 -1`],
      ['put', `SET ${key}`],
      // This TTL outlasts any clock jump.
      ['put', `SET ${key} VALUE EX 1000000000`],
      ['append', `APPEND ${key}`],
      ['delete', `DEL ${key}`],
    ] as const);
    const value = op === 'put' || op === 'append' ? this.#value() : undefined;
    const text = line.includes('VALUE')
      ? line.replace('VALUE', value ?? '')
      : `${line}${value === undefined ? '' : ` ${value}`}`;
    const operation: Operation = { op, key, ...(value !== undefined && { value }) };
    const isScripted = this.#plan.hasScripts && this.#random.bernoulli(1, 2);
    const request = isScripted
      ? ({ kind: 'once', bytes: evaluate(CALL_SCRIPT, `0 ${text}`) } as const)
      : ({ kind: op === 'get' ? 'read' : 'once', bytes: command(text) } as const);
    this.#record(
      { client, model: 'kv', operation },
      request,
      (reply) => {
        // GETRANGE returns an empty string for a missing key.
        return op === 'get' ? { ok: true, value: (reply as string) || null } : { ok: true };
      },
      then,
    );
  }

  #versioned(client: string, then: () => void): void {
    const key = this.#key('v');
    if (this.#random.bernoulli(1, 2)) {
      const entry = { client, model: 'versioned-kv', operation: { op: 'get', key } } as const;
      const request = { kind: 'read', bytes: command(`CONCLAVE.GET ${key}`) } as const;
      this.#record(
        entry,
        request,
        (reply) => {
          const [value, version] = (reply ?? [null, 0]) as readonly [string | null, number];
          this.#versions.set(key, version);
          return value === null ? { ok: true, value } : { ok: true, value, version };
        },
        then,
      );
      return;
    }
    const [value, version] = [this.#value(), this.#versions.get(key) ?? 0];
    const operation = { op: 'put-if', key, value, version };
    const bytes = command(`CONCLAVE.PUT ${key} ${value} ${version}`);
    this.#record(
      { client, model: 'versioned-kv', operation },
      { kind: 'once', bytes },
      (reply) => {
        if (typeof reply === 'number') {
          this.#versions.set(key, reply);
          return { ok: true, version: reply };
        }
        this.#versions.delete(key);
        if (reply === '-NOKEY') return { ok: false, error: 'nokey' };
        return { ok: false, error: 'version', version: Number(String(reply).split(' ')[1]) };
      },
      then,
    );
  }

  /** Retries until it gets a reply. Only `CONCLAVE.SESSION` deduplicates the retries. */
  #increment(slot: string, then: () => void): void {
    const sequence = (this.#sequences.get(slot) ?? 0) + 1;
    this.#sequences.set(slot, sequence);
    const { sim, clientChecks } = this.#world;
    clientChecks.incrementSent();
    const bytes = command(`CONCLAVE.SESSION ${slot} ${sequence} INCR ${COUNTER}`);
    const send = (): void => {
      this.#ask('plain', bytes, (reply) => {
        if (reply === undefined) {
          sim.sometimes('redis: numbered command sent again');
          send();
          return;
        }
        clientChecks.incremented(slot, reply);
        if (this.#random.bernoulli(1, 3)) this.#repeatLater(slot, bytes, reply);
        then();
      });
    };
    send();
  }

  /** Repeats a finished command. It must get its first reply, or `STALE` after a newer command. */
  #repeatLater(slot: string, bytes: Uint8Array, first: PlainReply): void {
    const { sim, clientChecks } = this.#world;
    const sequence = this.#sequences.get(slot);
    sim.after(this.#random.exponential(10 * this.#plan.thinkMicros), () => {
      if (this.#isOver) return;
      this.#ask('plain', bytes, (reply = first) => {
        const isStale = this.#sequences.get(slot) !== sequence && `${reply}`.startsWith('-STALE');
        if (!isStale) clientChecks.repeated(slot, reply, first);
      });
    });
  }

  #transfer(then: () => void): void {
    const amount = 1 + this.#random.below(9);
    const [a, b] = this.#random.shuffle(ACCOUNTS);
    this.#ask('once', transaction([`DECRBY ${a} ${amount}`, `INCRBY ${b} ${amount}`]), then);
  }

  #transferByScript(then: () => void): void {
    const keys = `2 ${this.#random.shuffle(ACCOUNTS).join(' ')}`;
    this.#ask('once', evaluate(TRANSFER_SCRIPT, keys, this.#random.uint32()), (reply) => {
      const { sim, clientChecks } = this.#world;
      if (Array.isArray(reply)) {
        sim.sometimes('redis: transfer by a script');
        clientChecks.balances(this.name, reply);
      } else if (reply !== undefined) clientChecks.wrongReply(this.name, `EVAL returned ${reply}`);
      then();
    });
  }

  /** Runs a sequence on a new key, and then deletes the key to keep the state small. */
  #runSequence(create: typeof largeValue, then: () => void): void {
    const { sim, clientChecks } = this.#world;
    const key = `own:${this.#value()}`;
    const sequence = create(key, this.#random, (what) => sim.sometimes(`redis: ${what}`));
    const finish = (): void => this.#ask('once', command(`DEL ${key}`), then);
    const proceed = (next: ReturnType<Sequence['next']>): void => {
      if (next.done === true) {
        if (next.value !== undefined) clientChecks.wrongReply(this.name, next.value);
        finish();
        return;
      }
      this.#ask(...next.value, (reply) => {
        if (reply === undefined) finish();
        else proceed(sequence.next(reply));
      });
    };
    proceed(sequence.next());
  }

  /** Reads the balances, and writes them unless another client has written meanwhile. */
  #transferWatching(then: () => void): void {
    this.#ask('read', versionsOf(ACCOUNTS), (versions) => {
      if (versions === undefined) then();
      else this.#readBalances(then, watched(ACCOUNTS, versions));
    });
  }

  #readBalances(then: () => void, watch?: readonly Watched[]): void {
    this.#ask('read', transaction(ACCOUNTS.map((key) => `GET ${key}`)), (reply) => {
      if (reply === undefined) return then();
      const { sim, clientChecks } = this.#world;
      clientChecks.balances(this.name, reply);
      if (watch === undefined) return then();
      // A lost update would make the sum non-zero.
      const a = Number((reply as readonly (string | null)[])[0]);
      const lines = [`SET ${ACCOUNTS[0]} ${a + 1}`, `DECR ${ACCOUNTS[1]}`];
      this.#ask('once', transaction(lines, watch), (done) => {
        if (done === null) sim.sometimes('redis: transaction refused, a watched key had changed');
        if (Array.isArray(done)) sim.sometimes('redis: transaction of watched keys');
        then();
      });
    });
  }

  #expiring(then: () => void): void {
    const { sim, clientChecks } = this.#world;
    const known = clientChecks.pickExpiringKey((count) => this.#random.below(count));
    if (known === undefined || this.#random.bernoulli(1, 4)) {
      const key = `e${this.#value()}`;
      const expiring = clientChecks.addExpiringKey(key);
      this.#ask('once', command(`SET ${key} v PX ${this.#plan.ttlMillis}`), (reply) => {
        expiring.isAcknowledged = reply === 'OK';
        then();
      });
      return;
    }
    const at = { calledMicros: sim.now, wasWritten: known.isAcknowledged };
    this.#ask('read', command(`GET ${known.key}`), (reply) => {
      if (reply !== undefined) clientChecks.saw(known, reply, at);
      then();
    });
  }

  #miscCommand(then: () => void): void {
    const [kind, line] = this.#random.pick(MISC_COMMANDS);
    this.#ask(kind, command(fill(line, this.#random), this.#random.uint32()), then);
  }
}
