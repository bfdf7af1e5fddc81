/**
 * Clients write to three servers while random servers are killed. The history must be linearizable,
 * and no acknowledged write may be lost.
 */
import { loadavg } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import type { Test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { checkLinearizable, models, type Operation } from '../../../src/tools/checker/public.js';
import { count, drive, nanos } from '../../services/redis/recorded-clients.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { ask, Fleet } from './fleet.js';
import { Writers } from './writers.js';

const NAMES = ['a', 'b', 'c'] as const;
/** A recorded client asks so many things in a row, and then leaves the machine to the servers. */
const BURST = 5;

/** Until its server is killed. */
async function record(client: number, wire: WireClient, history: Operation[]): Promise<void> {
  for (let from = 0; !wire.isClosed; await pause(50)) {
    let left = BURST;
    from = await drive(client, wire, history, () => left-- === 0, from);
  }
}

/** Describes possible causes of a long gap: split votes, or a busy machine. */
async function circumstancesAt(port: number): Promise<string> {
  const { groups } = JSON.parse(String(await ask(port, 'CONCLAVE.STATUS')));
  return `term ${groups[0]?.term}, load ${loadavg()[0]?.toFixed(0)}`;
}

/** Resolves with the longest gap in the writes of any living server, for each kill, in ms. */
export async function killServers(t: Test, kills: number): Promise<number[]> {
  const seed = Number(process.env['SEED'] ?? Date.now());
  const random = stream(seed, 'kills');
  const fleet = await Fleet.of(t, NAMES);
  const history: Operation[] = [];
  const writers = new Writers();
  const clients: Promise<void>[] = [];
  const start = async (name: string): Promise<void> => {
    const port = await fleet.start(name).ready();
    void writers.write(new WireClient(port));
    clients.push(record(clients.length, new WireClient(port), history));
  };
  await Promise.all(NAMES.map(start));
  const gaps: number[] = [];
  while (gaps.length < kills) {
    await pause(random.below(300));
    const name = random.pick(NAMES);
    await fleet.get(name).end('SIGKILL');
    // A supervisor starts it at once, an operator when the others have long gone on.
    if (random.bernoulli(1, 2)) await writers.progress();
    await start(name);
    await writers.progress();
    const gap = `kill ${gaps.push(writers.gapMs)}, of ${name}: a gap of ${writers.gapMs} ms`;
    writers.gapMs = 0;
    t.comment(`${gap}; ${await circumstancesAt(fleet.get(name).port)}`);
  }
  const { port } = fleet.get('a');
  t.same(await writers.lost((...words) => ask(port, ...words)), [], 'nothing is lost');
  for (let key = 0; key < 4; key++) {
    const call = nanos();
    const value = await ask(port, 'GET', `key-${key}`);
    const base = { client: `last.${key}`, op: 'get', key: `key-${key}` };
    history.push({ ...base, call, result: { ok: true, value }, return: nanos() });
  }
  await fleet.killAll();
  await Promise.all(clients);
  const { verdict } = checkLinearizable(history, models.kv, { timeoutMs: 60_000 });
  const what = `${count(history, true)} outcomes known, ${count(history, false)} unknown`;
  t.equal(verdict, 'linearizable', `${what}, SEED=${seed}`);
  return gaps;
}
