/** Locks and TTLs on three server processes, under wrong clocks, pauses and restarts. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { t as file, type Test, test } from 'tap';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask as askAt, Fleet, type ServerProcess } from './fleet.js';

file.setTimeout(0);

const HOUR = 3600;
const AHEAD = `const now = Date.now; Date.now = () => now() + ${8 * HOUR * 1000};`;

async function ask(server: ServerProcess, ...words: string[]) {
  const client = new WireClient(server.port);
  const reply = await client.ask(...words);
  client.close();
  return reply;
}

/** The store's Unix time, in seconds. */
async function timeAt(server: ServerProcess): Promise<number> {
  const [seconds] = (await ask(server, 'EVAL', "return redis.call('TIME')", '0')) as string[];
  return Number(seconds);
}

/** The name of the server whose replica leads, as that server knows it. */
async function leaderAt(name: string, server: ServerProcess): Promise<string | undefined> {
  const status = JSON.parse(String(await ask(server, 'CONCLAVE.STATUS')));
  const leader: string | null = status.groups[0].leader;
  return leader === null ? undefined : (leader.split('@')[1] ?? name);
}

function aheadOptions(t: Test): { readonly nodeOptions: string } {
  const preload = join(t.testdirName, 'ahead.cjs');
  writeFileSync(preload, AHEAD);
  return { nodeOptions: `--require ${preload}` };
}

/** Transfers the leadership of group 1 to that server. */
function transferTo(fleet: Fleet, name: string): Promise<void> {
  const { port } = fleet.get(name);
  return until(async () => {
    const status = String(await askAt(port, 'CONCLAVE.STATUS'));
    const [node = ''] = new RegExp(`g1n\\d@${name}`).exec(status) ?? [];
    return (await askAt(port, 'CONCLAVE.ADMIN', 'transfer', '1', node)) === 'OK';
  });
}

/** Takes a lock. Returns a function that says by how many milliseconds it is going to end early. */
async function lock(server: ServerProcess, ttlMs: number) {
  const askedMs = performance.now();
  await askAt(server.port, 'SET', 'lock', 'first', 'PX', String(ttlMs));
  return async (at: ServerProcess): Promise<number> => {
    await askAt(at.port, 'SET', 'other', 'v');
    const leftMs = (await askAt(at.port, 'PTTL', 'lock')) as number;
    // The stated drift, and the rounding of PTTL.
    return ttlMs - leftMs - (performance.now() - askedMs) * 1.001 - 1;
  };
}

test('time: a lock outlives a leader whose clock is ahead while a server is down', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  const earlyMs = await lock(fleet.get('b'), HOUR * 1000);
  await Promise.all(['a', 'c'].map((name) => fleet.get(name).end('SIGKILL')));
  const wrong = fleet.start('a', aheadOptions(t));
  await wrong.ready();
  await transferTo(fleet, 'a');
  const early = await earlyMs(fleet.get('b'));
  t.ok(early <= 0, `${early} ms early`);
  t.equal(await askAt(fleet.get('b').port, 'SET', 'lock', 'second', 'NX'), null);
  if (early <= 0) await wrong.until(() => /no majority of the .* clocks agree/.test(wrong.stderr));
});

test('time: a lock from a leader that was paused is not cut short by a restarted one', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  const [a, b] = [fleet.get('a'), fleet.get('b')];
  await transferTo(fleet, 'a');
  // The follower has applied entries on time for a while, and then applies one late.
  for (let round = 0; round < 22; round++) {
    await askAt(a.port, 'SET', 'other', 'v');
    await delay(500);
  }
  b.child.kill('SIGSTOP');
  await askAt(a.port, 'SET', 'other', 'v');
  await delay(600);
  b.child.kill('SIGCONT');
  await transferTo(fleet, 'b');
  const earlyMs = await lock(a, HOUR * 1000);
  await fleet.get('c').end('SIGKILL');
  await fleet.start('c').ready();
  await transferTo(fleet, 'c');
  const early = await earlyMs(a);
  t.ok(early <= 0, `${early} ms early`);
});

test('time: downtime of the whole cluster counts when the clocks agree', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  t.equal(await askAt(fleet.get('a').port, 'SET', 'k', 'v', 'EX', String(9 * HOUR)), 'OK');
  await fleet.killAll();
  const later = aheadOptions(t);
  await Promise.all(['a', 'b'].map((name) => fleet.start(name, later).ready()));
  const left = (await askAt(fleet.get('a').port, 'TTL', 'k')) as number;
  t.ok(left > HOUR / 2 && left < 1.5 * HOUR, `${left} s are left`);
});

test("servers: a server whose clock is hours ahead uses the majority's time, and leads safely", async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  const started = [fleet.start('a'), fleet.start('b'), fleet.start('c', aheadOptions(t))];
  await Promise.all(started.map((it) => it.ready()));
  const wrong = fleet.get('c');
  await wrong.until(() => /clock is 8\.0 hours ahead of/.test(wrong.stderr));
  t.equal(await ask(wrong, 'SET', 'k', 'v', 'EX', String(HOUR)), 'OK');
  // Restart the leader until the server with the wrong clock is elected.
  for (;;) {
    const leader = await leaderAt('c', wrong);
    if (leader === 'c') break;
    if (leader === undefined) continue;
    await fleet.get(leader).end('SIGKILL');
    t.equal(await ask(wrong, 'SET', 'other', 'v'), 'OK');
    await fleet.start(leader).ready();
  }
  // It may have been leader from the start, before it learned the other servers' time.
  while (Math.abs((await timeAt(wrong)) - Date.now() / 1000) > 60);
  const at = Math.floor(Date.now() / 1000) + HOUR;
  t.equal(await ask(wrong, 'SET', 'at', 'v', 'EXAT', String(at)), 'OK');
  await wrong.end('SIGKILL');
  const left = (await Promise.all(
    ['k', 'at'].map((key) => ask(fleet.get('a'), 'TTL', key)),
  )) as number[];
  t.ok(
    left.every((it) => it > HOUR / 2 && it <= HOUR + 2),
    `${left}`,
  );
});
