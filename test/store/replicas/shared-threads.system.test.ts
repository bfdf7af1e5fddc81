/** Replicas of different groups share threads, and must not harm each other. */
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Worker } from 'node:worker_threads';
import { t as file } from 'tap';
import type { SystemEvent } from '../../../src/index.js';
import { startStore } from '../../../src/services/kv/index.js';
import { repeatTest, test } from '../../repeats.js';
import { pairOf } from '../../runtime/gateway/pair.js';
import { holdBackgroundCalls } from '../../runtime/storage/background-calls.js';
import { type Shown, WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet } from '../bootstrap/fleet.js';
import { KEY_OF_1, KEY_OF_2 } from '../topology/two-keys.js';

file.setTimeout(0);

const noProc = existsSync('/proc/self/fd') ? false : 'it needs /proc';
const countOf = (folder: string): number => readdirSync(`/proc/self/${folder}`).length;

test('shared threads: a replica is killed, crashes and restarts alone, and leaks nothing', {
  skip: noProc,
}, async (t) => {
  const dataDir = t.testdir();
  const exits: string[] = [];
  let onExit = (): void => {};
  const onEvent = (event: SystemEvent): void => {
    if (event.type !== 'exited') return;
    exits.push(`${event.actor} ${event.death.cause}`);
    onExit();
  };
  let actorThreads = 0;
  // The workers for file operations have a tiny heap. Their number depends on the disk's latency.
  const onWorker = ({ resourceLimits }: Worker): void => {
    if (resourceLimits?.maxYoungGenerationSizeMb !== 1) actorThreads++;
  };
  process.on('worker', onWorker);
  t.teardown(() => void process.off('worker', onWorker));
  const store = await startStore({ groups: 2, shards: 2, threads: 3, dataDir, onEvent });
  t.teardown(() => store.close());
  const clerk = store.clerk();
  const restartOnce = async (value: string): Promise<void> => {
    await store.kill('g1n2');
    await clerk.append(KEY_OF_1, value);
    await store.restart('g1n2');
  };
  await restartOnce('a');
  const [threads, files] = [actorThreads, countOf('fd')];
  t.ok(threads >= 3);
  for (const value of 'bcdefghijk') await restartOnce(value);
  // The journal keeps a descriptor for each log until its next checkpoint.
  await until(async () => countOf('fd') < files + 5);
  await store.admin().join(3);
  t.equal(actorThreads, threads, 'restarts and a new group start no threads');

  await store.kill('g1n3');
  t.equal(await clerk.get(KEY_OF_1), 'abcdefghijk', 'the restarted replica is in the majority');
  t.same(exits.splice(0), [...Array(11).fill('g1n2 killed'), 'g1n3 killed']);

  let hasCrashed = false;
  onExit = () => {
    hasCrashed = true;
  };
  rmSync(join(dataDir, 'actors', 'g2n1'), { recursive: true });
  while (!hasCrashed) await clerk.put(KEY_OF_2, 'x');
  await clerk.put(KEY_OF_1, 'after');
  t.same(exits, ['g2n1 failed']);
});

test('shared threads: the first replicas lead at a start, with no election timeout', async (t) => {
  const options = { electionMinMicros: 600_000_000, electionMaxMicros: 1_200_000_000 };
  const store = await startStore({ groups: 4, options, memory: true });
  t.teardown(() => store.close());
  for (const gid of [1, 2, 3, 4]) t.equal(await store.leader(gid), `g${gid}n1`);
});

test('shared threads: the number of threads is checked', async (t) => {
  await t.rejects(startStore({ groups: 2, threads: 0, memory: true }), {
    code: 'USAGE',
    message: /1 to 256/,
  });
});

/** Holds every sync of group 1's logs for as long as the file `trigger` exists. */
const stallOfGroup1 = (trigger: string): string => `
  const fs = require('node:fs');
  const { fdatasyncSync } = fs;
  const isHeld = (fd) =>
    fs.existsSync(${JSON.stringify(trigger)}) && /g1n/.test(fs.readlinkSync('/proc/self/fd/' + fd));
  ${holdBackgroundCalls('fdatasync', 'isHeld')}
  fs.fdatasyncSync = (fd) => {
    while (isHeld(fd));
    fdatasyncSync(fd);
  };
  require('node:module').syncBuiltinESMExports();`;

repeatTest(
  'shared threads: a stalled log does not hold up its neighbours',
  {
    skip: noProc,
  },
  async (t) => {
    const words = ['--groups', '2', '--shards', '2', '--threads', '1'];
    const fleet = await Fleet.of(t, ['a', 'b', 'c'], ...words);
    const [preload, trigger] = [join(t.testdirName, 'stall.cjs'), join(t.testdirName, 'trigger')];
    writeFileSync(preload, stallOfGroup1(trigger));
    const nodeOptions = `--require ${preload}`;
    const servers = ['a', 'b', 'c'].map((name) => fleet.start(name, { nodeOptions }));
    const [port = 0] = await Promise.all(servers.map((it) => it.ready()));
    const client = new WireClient(port);
    t.teardown(() => client.close());
    await ask(port, 'SET', KEY_OF_1, '0');

    writeFileSync(trigger, '');
    let reply: Shown | undefined;
    // A large write is synced in the group's own log, and not in the shared journal.
    const stalled = client.ask('SET', KEY_OF_1, '1'.repeat(100_000)).then((it) => {
      reply = it;
    });
    for (let count = 0; count < 20; count++) await ask(port, 'SET', KEY_OF_2, `${count}`);
    t.equal(await ask(port, 'GET', KEY_OF_2), '19', 'group 2 takes writes');
    t.not(reply, 'OK', 'while group 1 waits for its disks');
    rmSync(trigger);
    await stalled;
    t.equal(await ask(port, 'SET', KEY_OF_1, '2'), 'OK');
  },
);

test('shared threads: a paused endpoint holds its messages until it is resumed', async (t) => {
  const { a, b } = await pairOf(t, { gatewayThread: { index: 0, limits: {} } });
  const [me, you] = [a.system.endpoint('me'), b.system.endpoint('you')];
  const received: number[] = [];
  you.onMessage = (request) => {
    received.push(...request.payload);
    you.reply(request, request);
  };
  const send = (byte: number, timeoutMs: number) =>
    me.request({ to: 'you@b', kind: 'custom', payload: Uint8Array.of(byte), timeoutMs });
  for (const [{ system }, gateway] of [[a, '@a'] as const, [b, '@b'] as const]) {
    system.pause(gateway);
    await t.rejects(send(1, 200), { code: 'TIMEOUT' });
    t.same(received, []);
    system.resume(gateway);
    await send(2, 3_600_000);
    t.same(received.splice(0), [1, 2]);
  }
});
