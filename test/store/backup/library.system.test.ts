/** Backup, restore and recovery of the library's stores, state machines and durable statecharts. */
import { createReadStream, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file } from 'tap';
import { assign, createMachine, fromPromise, sendTo } from 'xstate';
import { type Durable, instanceRef } from '../../../src/entry/durable.js';
import {
  type KvStore,
  type LogRecord,
  recover,
  restore,
  startDurable,
  startReplicated,
  startServer,
  startStore,
  startTelemetry,
} from '../../../src/entry/lazy.js';
import { repeatTest, test } from '../../repeats.js';
import { ask, freePorts } from '../bootstrap/fleet.js';
import { copyDirectory } from './directories.js';

file.setTimeout(0);

const range = (length: number) => Array.from({ length }, (_, at) => at);

for (const [name, layout] of [
  ['unsharded', {}],
  ['sharded', { groups: 2, shards: 4 }],
] as const) {
  test(`restore: versions and fencing tokens of the ${name} store never go back`, async (t) => {
    const root = t.testdir();
    const [path, dataDir] = [join(root, 'backup'), join(root, 'data')];
    await using old = await startStore({ replicas: 1, memory: true, ...layout });
    const clerk = old.clerk();
    await Promise.all(range(50).map((at) => clerk.put(`k${at}`, `v${at}`)));
    const held = await clerk.lock('held').acquire({ ttlMs: 600_000, releaseOnClose: false });
    await old.backup(path);
    const version = await clerk.put('k1', 'lost');
    const newVersion = await clerk.put('new', 'lost');
    const { token } = await clerk.lock('free').acquire();
    await restore({ from: createReadStream(path), dataDir });
    await t.rejects(startDurable({ machines: { account }, dataDir }), /holds 'kv', not 'durable'/);
    await using store = await startStore({ dataDir });
    const restored = store.clerk();
    const values = await Promise.all(range(50).map((at) => restored.get(`k${at}`)));
    t.same(
      values,
      range(50).map((at) => `v${at}`),
    );
    t.ok(((await restored.getVersioned('k1'))?.version ?? 0) > version);
    t.ok((await restored.put('new', 'again')) > newVersion);
    t.ok((await restored.lock('free').acquire()).token > token);
    t.match(await restored.lock('held').holder(), { token: held.token });
  });
}

repeatTest(
  'backup: a server without a replica takes it, and an empty server copies it',
  async (t) => {
    const root = t.testdir();
    const from = join(root, 'backup');
    const startCluster = async (name: string, size: object) => {
      const peerPorts = await freePorts(2);
      const list = peerPorts.map((port) => `127.0.0.1:${port}`);
      const stores = await Promise.all(
        peerPorts.map((peerPort, at) => {
          const dataDir = join(root, `${name}-${at}`);
          return startStore({ join: list, peerPort, dataDir, replicas: 1, ...size });
        }),
      );
      t.teardown(() => Promise.all(stores.map((it) => it.close())));
      return stores as [KvStore, KvStore];
    };
    const [a, b] = await startCluster('old', { groups: 2, shards: 5 });
    await Promise.all(range(50).map((at) => a.clerk().put(`k${at}`, `v${at}`)));
    await b.backup(from);
    await restore({ from, dataDir: join(root, 'new-1') });
    const [restored] = await startCluster('new', { groups: 3 });
    const values = await Promise.all(range(50).map((at) => restored.clerk().get(`k${at}`)));
    t.same(
      values,
      range(50).map((at) => `v${at}`),
    );
  },
);

const TICKETS = `export default class {
  issued = [];
  apply(_, { index }) { this.issued.push(index); return index; }
  read() { return this.issued; }
  snapshot() { return this.issued; }
  restore(issued) { this.issued = issued; }
}`;

test('startReplicated: a backup starts a cluster, and one of its servers is recovered', async (t) => {
  const root = t.testdir();
  const [stateMachine, from] = [join(root, 'tickets.mjs'), join(root, 'backup')];
  writeFileSync(stateMachine, TICKETS);
  await using old = await startReplicated({ stateMachine, replicas: 1, memory: true });
  const first = await old.submit<number>('ticket');
  await old.backup(from);
  const lost = await old.submit<number>('ticket');
  const peerPorts = await freePorts(2);
  const list = peerPorts.map((port) => `127.0.0.1:${port}`);
  const dataDir = join(root, '0');
  // The two directories get different version floors, and must agree on one.
  for (const at of range(2)) await restore({ from, dataDir: join(root, `${at}`) });
  const servers = await Promise.all(
    peerPorts.map((peerPort, at) => {
      const member = { join: list, peerPort, dataDir: join(root, `${at}`), maxRaftState: -1 };
      return startReplicated({ stateMachine, replicas: 2, ...member });
    }),
  );
  const second = await servers[1]
    ?.submit<number>('ticket')
    .finally(() => Promise.all(servers.map((it) => it.close())));
  t.ok((second ?? 0) > lost, 'the log index does not go back');
  await t.rejects(recover({ dataDir, confirm: () => true }), /--state-machine/);
  const edited = join(root, 'edited.mjs');
  writeFileSync(edited, `${TICKETS}\n`);
  await t.rejects(recover({ dataDir, stateMachine: edited, output: from }), /code has changed/);
  t.same((await recover({ dataDir, stateMachine, confirm: () => true })).report?.warnings, []);
  await using recovered = await startReplicated({ stateMachine, dataDir });
  t.same(await recovered.read(), [first, second]);
  t.ok((await recovered.submit<number>('ticket')) > (second ?? 0));
});

repeatTest(
  'restore: versions also grow after a restore on a machine with a fast clock',
  async (t) => {
    const root = t.testdir();
    const stateMachine = join(root, 'tickets.mjs');
    writeFileSync(stateMachine, TICKETS);
    /** Each function starts a store, and returns it with a function that gets its next version. */
    const kinds = {
      kv: async (options: object) => {
        const store = await startStore(options);
        return [store, () => store.clerk().put('k', 'v')] as const;
      },
      redis: async (options: object) => {
        const server = await startServer({ ...options, port: 0 });
        const next = async () => {
          await ask(server.port, 'SET', 'k', 'v');
          return ((await ask(server.port, 'CONCLAVE.GET', 'k')) as [string, number])[1];
        };
        return [server, next] as const;
      },
      tickets: async (options: object) => {
        const machine = await startReplicated({ ...options, stateMachine });
        return [machine, () => machine.submit<number>('ticket')] as const;
      },
    };
    const checks = Object.entries(kinds).map(async ([name, start]) => {
      const from = join(root, `${name}.backup`);
      let highest = 0;
      for (const clock of ['none', 'fast', 'correct']) {
        const dataDir = join(root, `${name}-${clock}`);
        if (clock !== 'none') await restore({ from, dataDir });
        if (clock === 'fast') {
          const path = join(dataDir, 'restore.json');
          const versionFloor = 1000 * Date.parse('2200-01-01');
          const pending = { ...JSON.parse(readFileSync(path, 'utf8')), versionFloor };
          writeFileSync(path, JSON.stringify({ ...pending, fileCrc: undefined }));
        }
        const [started, next] = await start({ dataDir, replicas: 1 });
        await using store = started;
        // A restored store has a new id, so it cannot replace the backup that it comes from.
        rmSync(from, { force: true });
        await store.backup(from);
        t.ok((await next()) > highest, `${name}, clock: ${clock}`);
        for (const _ of range(10)) highest = await next();
      }
    });
    await Promise.all(checks);
  },
);

const ACCOUNTS = 12;

const account = createMachine({
  types: {} as { events: { type: 'transfer'; to: string } | { type: 'credit' } },
  context: { cents: 0, credits: 0 },
  on: {
    transfer: {
      actions: [
        assign({ cents: ({ context }) => context.cents - 1 }),
        sendTo(({ event }) => instanceRef('account', event.to), { type: 'credit' }),
      ],
    },
    credit: {
      actions: assign(({ context }) => ({
        cents: context.cents + 1,
        credits: context.credits + 1,
      })),
    },
  },
});

/** Its promise and its timer finish only in a process in which `isRestored` is true. */
function jobOf(isRestored: boolean) {
  const work = fromPromise(() => (isRestored ? Promise.resolve() : new Promise<void>(() => {})));
  return createMachine({
    type: 'parallel',
    states: {
      promise: {
        initial: 'busy',
        states: { busy: { invoke: { src: work, onDone: 'done' } }, done: {} },
      },
      timer: { initial: 'busy', states: { busy: { after: { 1500: 'done' } }, done: {} } },
    },
  });
}

type Bank = Durable<{ account: typeof account; job: ReturnType<typeof jobOf> }>;

function startBank(options: { dataDir?: string; groups?: number }): Promise<Bank> {
  const machines = { account, job: jobOf(options.groups === undefined) };
  return startDurable({
    machines,
    replicas: 1,
    shards: 4,
    leaseMs: 1_000,
    memory: options.dataDir === undefined,
    ...options,
  });
}

/**
 * Sends one cent between all pairs of accounts, and resolves with the total once all have arrived.
 * Lanes keep their order, so all earlier messages have arrived by then too.
 */
async function totalAfterRound(bank: Bank): Promise<number> {
  const names = range(ACCOUNTS).map((at) => `probe ${at}`);
  const probes = await Promise.all(names.map((name) => bank.create('account', name)));
  const contextOf = async (name: string) =>
    (await bank.get('account', name).waitFor(() => true)).context;
  const before = await Promise.all(names.map(contextOf));
  await Promise.all(probes.flatMap((it) => names.map((to) => it.send({ type: 'transfer', to }))));
  for (const [at, probe] of probes.entries()) {
    await probe.waitFor(({ context }) => context.credits >= (before[at]?.credits ?? 0) + ACCOUNTS);
  }
  let total = 0;
  for (const name of names) {
    // An instance consumes its inbox before it handles a call.
    await bank.get('account', name).send({ type: 'credit' });
    total += (await contextOf(name)).cents - 1;
  }
  return total;
}

test('startDurable: transfers keep their total, and timers and promises resume', async (t) => {
  const root = t.testdir();
  await using old = await startBank({ groups: 2 });
  const names = range(ACCOUNTS).map((at) => `probe ${at}`);
  const accounts = await Promise.all(names.map((name) => old.create('account', name)));
  let [sent, isSending] = [0, true];
  const sending = accounts.map(async (it) => {
    while (isSending) await it.send({ type: 'transfer', to: names[sent++ % ACCOUNTS] as string });
  });
  await accounts[0]?.waitFor(({ context }) => context.credits > 20);
  await old.create('job', 'j');
  for (const at of range(2)) await old.backup(join(root, `${at}.backup`));
  isSending = false;
  await Promise.all(sending);
  for (const at of range(2)) {
    const dataDir = join(root, `${at}`);
    await restore({ from: `${dataDir}.backup`, dataDir });
    await using bank = await startBank({ dataDir });
    t.equal(await totalAfterRound(bank), 0);
    await bank.get('job', 'j').waitFor((it) => it.matches({ promise: 'done', timer: 'done' }));
  }
  await old.close({ drainMs: 0 });
});

repeatTest('recover: durable groups from different moments exchange messages again', async (t) => {
  const root = t.testdir();
  const [dataDir, early] = [join(root, 'data'), join(root, 'early')];
  for (const isFirst of [true, false]) {
    const bank = await startBank({ dataDir, groups: 2 });
    await totalAfterRound(bank).finally(() => bank.close());
    if (isFirst) copyDirectory(join(dataDir, 'actors', 'g2n1'), early);
  }
  rmSync(join(dataDir, 'actors', 'g2n1'), { recursive: true });
  copyDirectory(early, join(dataDir, 'actors', 'g2n1'));
  const { report } = await recover({ dataDir, confirm: () => true });
  t.match(report?.warnings, [
    /log of g2n1 is corrupt/,
    /were sent, but their effects are lost/,
    /steps that sent them are lost/,
    /groups are not kept/,
  ]);
  await using bank = await startBank({ dataDir });
  await t.resolves(totalAfterRound(bank));
});

for (const size of [1, 2]) {
  repeatTest(
    `restore: a standby of ${size} that starts last issues the highest tokens`,
    async (t) => {
      const root = t.testdir();
      const from = join(root, 'backup');
      await using old = await startStore({ replicas: 1, groups: 1, memory: true });
      await old.backup(from);
      for (const name of ['standby-0', 'main']) await restore({ from, dataDir: join(root, name) });
      const peerPorts = await freePorts(size);
      const startStandby = (at: number): Promise<KvStore> => {
        const member = {
          join: peerPorts.map((it) => `127.0.0.1:${it}`),
          peerPort: peerPorts[at] ?? 0,
        };
        const options = { replicas: 1, groups: 1, ...(size > 1 && member) };
        return startStore({ dataDir: join(root, `standby-${at}`), ...options });
      };
      // The first server of the cluster already waits for its peer while the main store runs.
      const waiting = size > 1 ? startStandby(0) : undefined;
      await using main = await startStore({ dataDir: join(root, 'main') });
      const { token } = await main.clerk().lock('lock').acquire();
      await using standby = await startStandby(size - 1);
      await using _ = await waiting;
      t.ok((await standby.clerk().lock('lock').acquire()).token > token);
    },
  );
}

test('restore: the first start lets the main thread run while it installs the data', async (t) => {
  const [from, dataDir] = [join(t.testdir(), 'backup'), join(t.testdirName, 'data')];
  await using old = await startStore({ replicas: 1, memory: true });
  await old.backup(from);
  await restore({ from, dataDir });
  const isPending = () => existsSync(join(dataDir, 'restore.backup'));
  let wasPending = false;
  const onLog = ({ event }: LogRecord): void => {
    if (event === 'restore_started')
      setImmediate(() => {
        wasPending = isPending();
      });
  };
  await using telemetry = await startTelemetry({ onLog });
  await using _ = await startStore({ dataDir, telemetry });
  t.ok(wasPending);
});

test('backup: it names the replicas that are down if a group has no majority', async (t) => {
  await using store = await startStore({ replicas: 3, memory: true });
  for (const node of ['n1', 'n2']) await store.kill(node);
  await t.rejects(store.backup(join(t.testdir(), 'backup')), {
    code: 'TIMEOUT',
    message: /no majority without n1, n2/,
  });
});

test("backup: a single server replaces its own backup, and no other store's", async (t) => {
  const root = t.testdir();
  const path = join(root, 'backup');
  const backUp = async (storage: object): Promise<void> => {
    await using store = await startStore({ replicas: 1, fsync: false, ...storage });
    await store.backup(path);
  };
  const [dataDir, other] = [join(root, 'data'), join(root, 'other')];
  await backUp({ dataDir });
  await t.resolves(backUp({ dataDir }), 'the id outlasts a restart');
  await t.resolves(recover({ dataDir, output: path }));
  const refusal = { code: 'OUTPUT', message: /backup of another store/ };
  await t.rejects(backUp({ dataDir: other }), refusal);
  await t.rejects(recover({ dataDir: other, output: path }), refusal);
  await t.rejects(backUp({ memory: true }), refusal);
  writeFileSync(join(dataDir, 'store-id.json'), 'corrupt');
  await t.rejects(backUp({ dataDir }), refusal, 'a lost id does not prevent the start');
});
