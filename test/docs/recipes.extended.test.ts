/** Runs the code of `docs/guides/recipes.md` on three server processes, under faults. */
import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import type { Clerk } from '../../src/index.js';
import { askServer } from '../../src/services/redis/admin/admin-client.js';
import { Fleet } from '../store/bootstrap/fleet.js';
import { open } from '../store/remote/servers.js';
import { until } from '../until.js';
import { ROOT } from './documents.js';
import { examplesOf } from './examples.js';

file.setTimeout(0);

const { files } = examplesOf(readFileSync(join(ROOT, 'docs/guides/recipes.md'), 'utf8'));
const recipe = (name: string) =>
  import(`data:text/javascript,${encodeURIComponent(files.get(name) ?? '')}`);
const { transfer } = await recipe('transfer.js');
const { claimName } = await recipe('unique-name.js');
const { enqueue, work } = await recipe('queue.js');

/** Each recipe runs at least this many rounds between two faults. */
const ROUNDS = 10;

/** All clerks use a recipe at the same time. Rejects if the recipe breaks its promise. */
type RecipeRound = (round: number) => Promise<void>;

async function transfers(reader: Clerk, clerks: readonly Clerk[]): Promise<RecipeRound> {
  const expected = [100, 100, 100];
  const keys = expected.map((_, at) => `{bank}${at}`);
  for (const key of keys) await reader.put(key, '100');
  const balances = async () => (await reader.getEntries(keys)).map((it) => Number(it?.value));
  return async (round) => {
    const from = round % 3;
    const move = async (clerk: Clerk, at: number): Promise<void> => {
      const to = (from + 1 + (at % 2)) % 3;
      const cents = 30 + 17 * at;
      const isMoved = await transfer(clerk, from, to, cents);
      if (isMoved) {
        (expected[from] as number) -= cents;
        (expected[to] as number) += cents;
      }
      const seen = await balances();
      const total = seen.reduce((sum, it) => sum + it);
      ok(total === 300 && Math.min(...seen) >= 0, `the balances are ${seen}`);
      ok(isMoved || (seen[from] as number) < cents, 'a covered transfer was refused');
    };
    await Promise.all(clerks.map(move));
    deepStrictEqual(await balances(), expected);
  };
}

function names(reader: Clerk, clerks: readonly Clerk[]): RecipeRound {
  return async (round) => {
    const claimAll = (name: number) =>
      Promise.all(clerks.map((it, at) => claimName(it, name, `${at}`)));
    // The second name is an older one, which must keep its owner.
    for (const name of [round, round >> 1]) {
      const before = await reader.get(`names/${name}`);
      const winners = (await claimAll(name)).flatMap((hasWon, at) => (hasWon ? [`${at}`] : []));
      deepStrictEqual(winners, [before ?? (await reader.get(`names/${name}`))]);
    }
    strictEqual(await claimName(reader, round >> 1, 'late'), false);
  };
}

/** Each round waits for the next result, so a second result for any job fails a later round. */
function jobs(reader: Clerk): RecipeRound {
  const results = reader.watch({ prefix: 'results/' })[Symbol.asyncIterator]();
  return async (round) => {
    await enqueue(reader, round, `${round}`);
    let change = (await results.next()).value;
    if (change.type === 'synced') change = (await results.next()).value;
    deepStrictEqual([change.key, change.value], [`results/{queue}${round}`, `done ${round}`]);
  };
}

/** The first attempt at some jobs crashes its worker, or outlasts its claim. */
async function runWorker(clerk: Clerk, attempted: Set<string>, signal: AbortSignal): Promise<void> {
  const crash = new Error('the worker has crashed');
  const handle = async (id: string): Promise<string> => {
    const fault = attempted.has(id) ? undefined : Number(id) % ROUNDS;
    attempted.add(id);
    if (fault === 3) throw crash;
    if (fault === 6) await until(async () => (await clerk.get(`{queue}jobs/${id}`)) === null);
    return `done ${id}`;
  };
  while (!signal.aborted) {
    await work(clerk, handle, { ttlMs: 200, signal }).catch((error: unknown) => {
      if (error !== crash && !signal.aborted) throw error;
    });
  }
}

async function injectFaults(fleet: Fleet, progress: () => Promise<void>): Promise<void> {
  const { signal } = new AbortController();
  const admin = (...words: string[]) =>
    askServer({ host: '127.0.0.1', port: fleet.get('a').port }, words, signal);
  const killLeader = async (gid: number): Promise<void> => {
    await progress();
    let server = '';
    await until(async () => {
      server = new RegExp(`"leader":"g${gid}n\\d+@(\\w)"`).exec(await admin('status'))?.[1] ?? '';
      return server !== '';
    });
    await fleet.get(server).end('SIGKILL');
    await progress();
    await fleet.start(server).ready();
  };
  await killLeader(1);
  // Together, these two commands move every shard.
  await admin('join', '2');
  await admin('leave', '1');
  await killLeader(2);
}

test('recipes: they survive kill -9 of the leader and shard moves', { timeout: 0 }, async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c'], '--store', '--groups', '1', '--shards', '4');
  await fleet.startAll();
  const servers = fleet.list.split(',');
  const clerks = await Promise.all(servers.map(async (it) => (await open(t, [it])).clerk()));
  const reader = (await open(t, servers)).clerk();
  const recipes = [await transfers(reader, clerks), names(reader, clerks), jobs(reader)];
  const loads = recipes.map((run) => ({ run, rounds: 0 }));
  const stopWorkers = new AbortController();
  t.teardown(() => stopWorkers.abort());
  const progress = (): Promise<void> => {
    const goals = loads.map((load) => ({ load, goal: load.rounds + ROUNDS }));
    return until(async () => {
      stopWorkers.signal.throwIfAborted();
      return goals.every(({ load, goal }) => load.rounds >= goal);
    });
  };
  let isOver = false;
  const running = loads.map(async (load) => {
    for (; !isOver; load.rounds++) await load.run(load.rounds);
  });
  const attempted = new Set<string>();
  await Promise.all([
    ...clerks.map((clerk) => runWorker(clerk, attempted, stopWorkers.signal)),
    Promise.all(running).then(() => stopWorkers.abort()),
    injectFaults(fleet, progress).finally(() => {
      isOver = true;
    }),
  ]);
  const count = async (prefix: string): Promise<number> => {
    let keys = 0;
    for await (const _ of reader.list({ prefix })) keys++;
    return keys;
  };
  t.equal(await count('names/'), loads[1]?.rounds);
  t.equal(await count('results/'), loads[2]?.rounds);
  t.equal(await count('{queue}'), 0, 'no job and no claim is left');
});
