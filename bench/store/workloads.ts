/** The loads of `bench store`. Each one runs a round on either system, and checks the results. */
import { deepStrictEqual, strictEqual } from 'node:assert';
import { stream } from '../../src/runtime/random/prng.js';
import { summarise } from '../framework/statistics.js';
import { numberedKey } from '../load/generator.js';
import type { BenchClient } from './client.js';

export const VALUE_BYTES = 100;
export const CALLERS = 50;
export const ACCOUNTS = 1000;
const BALANCE = 1_000_000;
const KEYS_PER_CALLER = 20;
const FILL_CALLERS = 256;
const LISTED = 'listed/';

export interface Round {
  readonly clients: readonly BenchClient[];
  /** Another connection, which prepares and checks the keys, and writes for the watchers. */
  readonly control: BenchClient;
  /** A key prefix that no other round uses. */
  readonly prefix: string;
  readonly ms: number;
  readonly seed: number;
}

const numberedValue = (number: number): string => String(number).padStart(VALUE_BYTES, '0');
const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

/** Repeats `measure`, which returns milliseconds, and returns the median. */
async function medianOver(ms: number, measure: () => Promise<number>): Promise<number> {
  const endMs = performance.now() + ms;
  const samples = [await measure()];
  while (performance.now() < endMs) samples.push(await measure());
  return summarise(samples).median;
}

/**
 * Runs closed-loop callers, and returns the operations per second. The first `setupTurns` of each
 * caller are not measured, because a new clerk opens a session in each shard that it writes to.
 */
async function rateOf(
  { clients, ms }: Round,
  setupTurns: number,
  operate: (client: BenchClient, caller: number, turn: number) => Promise<unknown>,
): Promise<number> {
  const run = async (first: number, hasNext: (turn: number) => boolean): Promise<number> => {
    let count = 0;
    const call = async (caller: number): Promise<void> => {
      for (let turn = first; turn === first || hasNext(turn); turn++, count++) {
        await operate(clients[caller % clients.length] as BenchClient, caller, turn);
      }
    };
    await Promise.all(times(CALLERS, call));
    return count;
  };
  await run(0, (turn) => turn < setupTurns);
  const startMs = performance.now();
  const count = await run(setupTurns, () => performance.now() < startMs + ms);
  return (1000 * count) / (performance.now() - startMs);
}

async function fill(count: number, put: (at: number) => Promise<unknown>): Promise<void> {
  const run = async (first: number): Promise<void> => {
    for (let at = first; at < count; at += FILL_CALLERS) await put(at);
  };
  await Promise.all(times(FILL_CALLERS, run));
}

/** The median time from sending a write until the last watcher has received it. */
export function deliveryMs(round: Round, watchersPerClient: number): Promise<number> {
  const { clients, control, prefix, ms } = round;
  let written = 0;
  let waiting = 0;
  let onDelivered = (_atMs: number): void => {};
  const write = async (): Promise<number> => {
    waiting = clients.length * watchersPerClient;
    const delivered = new Promise<number>((resolve) => {
      onDelivered = resolve;
    });
    const startMs = performance.now();
    await control.put(`${prefix}key`, numberedValue(++written));
    return (await delivered) - startMs;
  };
  return new Promise((resolve, reject) => {
    const newListener = () => {
      let received = 0;
      return (value: string): void => {
        if (Number(value) !== ++received) reject(new Error('a watcher missed or repeated a write'));
        else if (--waiting === 0) onDelivered(performance.now());
      };
    };
    Promise.all(
      clients.map((it) => it.watch(prefix, times(watchersPerClient, newListener), reject)),
    )
      .then(write)
      .then(() => medianOver(ms, write))
      .then(resolve, reject);
  });
}

export function fillList(client: BenchClient, keys: number): Promise<void> {
  return fill(keys, (at) => client.put(LISTED + numberedKey(at), numberedValue(at)));
}

/** The median time to read and decode the keys of `fillList`, with their values. */
export function listMs({ clients, ms }: Round, keys: number): Promise<number> {
  return medianOver(ms, async () => {
    const startMs = performance.now();
    const entries = await (clients[0] as BenchClient).list(LISTED);
    const elapsedMs = performance.now() - startMs;
    strictEqual(entries.length, keys, 'a list has the wrong length');
    for (const [at, { key, value }] of entries.entries()) {
      strictEqual(key, LISTED + numberedKey(at), 'a list is out of order');
      strictEqual(value, numberedValue(at), 'a list has a wrong value');
    }
    return elapsedMs;
  });
}

/** A transfer reads two random accounts and commits both. After a conflict it starts again. */
export async function transferRate(round: Round): Promise<number> {
  const { control, prefix, seed } = round;
  const keyOf = (account: number): string => `${prefix}{bank}${numberedKey(account)}`;
  await fill(ACCOUNTS, (at) => control.put(keyOf(at), String(BALANCE)));
  const expected = times(ACCOUNTS, () => BALANCE);
  const random = stream(seed, prefix);
  const rate = await rateOf(round, 1, async (client) => {
    const from = random.below(ACCOUNTS);
    const to = (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS;
    for (let isDone = false; !isDone;) {
      const entries = await client.read([keyOf(from), keyOf(to)]);
      isDone = await client.commit(
        entries.map((it, at) => ({ ...it, value: String(Number(it.value) + (at ? 1 : -1)) })),
      );
    }
    (expected[from] as number)--;
    (expected[to] as number)++;
  });
  const balances = (await control.list(prefix)).map(({ value }) => Number(value));
  deepStrictEqual(balances, expected, 'the balances differ from the acknowledged transfers');
  return rate;
}

export async function putRate(round: Round): Promise<number> {
  const { control, prefix } = round;
  const expected = new Map<string, string>();
  const rate = await rateOf(round, KEYS_PER_CALLER, (client, caller, turn) => {
    const key = `${prefix}${caller}/${turn % KEYS_PER_CALLER}`;
    const value = numberedValue(turn);
    expected.set(key, value);
    return client.put(key, value);
  });
  const stored = new Map((await control.list(prefix)).map(({ key, value }) => [key, value]));
  deepStrictEqual(stored, expected, 'the keys differ from the acknowledged writes');
  return rate;
}
