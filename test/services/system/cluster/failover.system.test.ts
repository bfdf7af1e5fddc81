/** A system on three processes: its API on each, and the loss of the active one. */
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file } from 'tap';
import { repeatTest, test } from '../../../repeats.js';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const BANK = `import { appendFileSync } from 'node:fs';
const note = (text) => appendFileSync('notes', text + ' ' + process.pid + ' ' + Date.now() + '\\n');
const count = (field) => assign({ [field]: ({ context }) => context[field] + 1 });
const die = () => process.kill(process.pid, 'SIGKILL');
const account = createMachine({
  context: { out: 0, got: 0, text: '' },
  initial: 'open',
  states: { open: { on: { sleep: 'asleep' } }, asleep: { after: { 1500: { target: 'open', actions: count('got') } } } },
  on: {
    pay: { actions: [count('out'), sendTo(({ event }) => member('account', event.to), { type: 'credit' })] },
    credit: { actions: [count('got'), emit({ type: 'credited' })] },
    read: { actions: sendTo(sender, ({ context: { got } }) => ({ type: 'state', got })) },
    write: { actions: assign({ text: ({ event }) => 'x'.repeat(event.length) }) },
    forward: { actions: sendTo(peer('till'), ({ event }) => ({ type: event.what })) },
    die: { actions: die },
  },
});
const till = createMachine({
  context: { sales: 0 },
  invoke: { id: 'printer', src: fromCallback(({ receive }) => {
    note('start');
    // An event for a callback leaves after its commit, and ahead of the call's reply.
    receive(({ type, pid }) => (type === 'kill' ? pid === process.pid && die() : note(type)));
    return () => note('stop');
  }) },
  on: {
    sell: { actions: [count('sales'), sendTo('printer', ({ event }) => ({ type: event.print, pid: event.pid })), sendTo(sender, ({ context }) => ({ type: 'sold', ...context }))] },
    throw: { actions: assign(() => { throw new Error('jammed'); }) },
    die: { actions: die },
    hang: { actions: () => { for (;;); } },
  },
});
export default defineSystem({
  actors: { till: { machine: till, persist: true }, cache: { machine: account, persist: false } },
  families: { account: { machine: account, persist: true, keepDeadlines: true } },
});`;

/** Pays from 16 callers until `stopPaying`, and counts the calls that have resolved. */
const startPaying = (server: Server) =>
  server.run(({ system, notes, FOREVER }) => {
    Object.assign(notes, { paid: 0, isPaying: true });
    const pay = async (from: number) => {
      for (; notes.isPaying; notes.paid++) {
        const event = { type: 'pay', to: `k${notes.paid % 7}` };
        await system.families.account.get(`k${from % 7}`).send(event, FOREVER);
      }
    };
    notes.paying = Promise.all(Array.from({ length: 16 }, (_, at) => pay(at)));
    notes.paying.catch(() => {});
  });

const stopPaying = (server: Server): Promise<number> =>
  server.run(async ({ notes }) => {
    notes.isPaying = false;
    await notes.paying;
    return notes.paid;
  });

async function paysMore(server: Server): Promise<void> {
  const before = await server.run(({ notes }) => notes.paid);
  await until(async () => (await server.run(({ notes }) => notes.paid)) > before + 100);
}

async function totalsOn(server: Server): Promise<{ out: number; got: number }> {
  let totals = { out: 0, got: -1 };
  await until(async () => {
    totals = await server.run(async ({ system, FOREVER }) => {
      const sums = { out: 0, got: 0 };
      for (let key = 0; key < 7; key++) {
        const { context } = await system.families.account.get(`k${key}`).getSnapshot(FOREVER);
        sums.out += context.out;
        sums.got += context.got;
      }
      return sums;
    });
    return totals.got >= totals.out;
  });
  return totals;
}

function notesIn(folder: string): { what: string; pid: number; atMs: number }[] {
  appendFileSync(join(folder, 'notes'), '');
  const lines = readFileSync(join(folder, 'notes'), 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => {
    const [what = '', pid, atMs] = line.split(' ');
    return { what, pid: Number(pid), atMs: Number(atMs) };
  });
}

test('a standby has the whole API, and its calls apply once across a kill', async (t) => {
  const cluster = await clusterOf(t, { bank: BANK });
  const [first] = await cluster.startAll('bank');
  const [active, standby, other] = await cluster.roles(first as Server);

  const seen = await standby.run(async ({ system, notes, FOREVER }) => {
    const { account } = system.families;
    const ann = account.get('ann');
    notes.got = [];
    ann.subscribe((it: { context: { got: number } }) => notes.got.push(it.context.got));
    const credited = ann.waitFor((it: { context: { got: number } }) => it.context.got === 1);
    await account.get('bob').send({ type: 'pay', to: 'ann' }, { idempotencyKey: '1', ...FOREVER });
    await credited;
    await ann.send({ type: 'forward', what: 'throw' }, FOREVER);
    await ann.send({ type: 'write', length: 3_000_000 }, FOREVER);
    await system.kill('till');
    const { status } = system.health().actors.till;
    const { isRunning } = await system.actors.till.inspect(FOREVER);
    await system.restart('till');
    const threw = await system.actors.till.send({ type: 'throw' }, FOREVER).catch(Object);
    await system.actors.cache.send({ type: 'credit' }, FOREVER);
    return {
      read: (await ann.ask({ type: 'read' }, FOREVER)).got,
      length: (await ann.getSnapshot(FOREVER)).context.text.length,
      keys: await account.list(FOREVER),
      total: (await account.count(FOREVER)).total,
      killed: { status, isRunning },
      threw: [threw.code, threw.reason],
      letters: (await system.deadLetters.list(FOREVER)).map(
        ({ event }: { event: object }) => event,
      ),
      emitted: notes.emitted,
    };
  });
  t.same(seen, {
    read: 1,
    length: 3_000_000,
    keys: ['ann', 'bob'].map((key) => ({ key, status: 'active' })),
    total: 2,
    killed: { status: 'stopped', isRunning: false },
    threw: ['STEP_FAILED', 'threw'],
    letters: [{ type: 'throw' }],
    emitted: [],
  });
  t.equal(await active.run(({ notes }) => notes.emitted.length), 2, 'the active server emits');

  await Promise.all([standby, other].map(startPaying));
  await paysMore(standby);
  const sold = await other.run(async ({ system, FOREVER }, pid) => {
    await system.families.account.get('ann').send({ type: 'sleep' }, FOREVER);
    await system.actors.till.ask({ type: 'sell', print: 'kill', pid }, FOREVER);
    return system.actors.till.ask({ type: 'sell', print: 'receipt' }, FOREVER);
  }, active.child.pid);
  await active.exited;
  const killedMs = notesIn(cluster.folder).at(-1)?.atMs as number;
  t.equal(sold.sales, 2, 'a call whose server dies between its commit and its reply applies once');
  await paysMore(standby);
  const paid = (await stopPaying(standby)) + (await stopPaying(other));
  t.same(await totalsOn(other), { out: paid, got: paid });

  await until(() => notesIn(cluster.folder).at(-1)?.what === 'receipt');
  const started = notesIn(cluster.folder).at(-2);
  t.ok(Number(started?.atMs) - killedMs >= 3000, 'callbacks and their events wait for the lease');
  await until(async () => (await standby.run(({ notes }) => notes.got.at(-1))) === 2);
  const after = await standby.run(async ({ system, FOREVER }) => {
    const bob = system.families.account.get('bob');
    await bob.send({ type: 'pay', to: 'ann' }, { idempotencyKey: '1', ...FOREVER });
    const [{ id }] = await system.deadLetters.list(FOREVER);
    await system.deadLetters.discard(id, FOREVER);
    const { text } = (await system.families.account.get('ann').getSnapshot(FOREVER)).context;
    const cached = (await system.actors.cache.getSnapshot(FOREVER)).context.got;
    return [(await bob.getSnapshot(FOREVER)).context.out, text.length, cached];
  });
  t.same(after, [1, 3_000_000, 0], 'keys, letters, timers and large states have survived');
});

repeatTest('a frozen server is replaced, and answers no stale read when it wakes', async (t) => {
  const cluster = await clusterOf(t, { bank: BANK });
  const [first] = await cluster.startAll('bank');
  const [active, standby] = await cluster.roles(first as Server);
  const credit = ({ system, FOREVER }: Parameters<Parameters<Server['run']>[0]>[0]) =>
    system.families.account.get('ann').send({ type: 'credit' }, FOREVER);
  await active.run(credit);
  await startPaying(active);
  active.child.kill('SIGSTOP');
  await standby.run(credit);
  const reads = active.run(async ({ system, FOREVER }) => {
    const ann = system.families.account.get('ann');
    const both = [ann.getSnapshot(FOREVER), ann.ask({ type: 'read' }, FOREVER)];
    const [{ context }, { got }] = await Promise.all(both);
    return [context.got, got];
  });
  active.child.kill('SIGCONT');
  t.same(await reads, [2, 2]);
  await paysMore(active);
  const paid = await stopPaying(active);
  t.same(await totalsOn(standby), { out: paid, got: paid });
});

repeatTest('a server without a majority stops its callbacks, and later continues', async (t) => {
  const cluster = await clusterOf(t, { bank: BANK });
  const [first] = await cluster.startAll('bank');
  const [active, ...others] = await cluster.roles(first as Server);
  await startPaying(active);
  await paysMore(active);
  await Promise.all(others.map((it) => it.kill()));
  await until(() => notesIn(cluster.folder).at(-1)?.what === 'stop');
  t.equal(await active.run(({ system }) => system.health().isRunning), false);
  cluster.start(others[0].name, 'bank');
  await paysMore(active);
  const paid = await stopPaying(active);
  t.same(await totalsOn(active), { out: paid, got: paid });
});

repeatTest(
  'the last server closes without a warning about its lease, and loses nothing',
  async (t) => {
    const cluster = await clusterOf(t, { bank: BANK });
    const [first] = await cluster.startAll('bank');
    const [active, ...others] = await cluster.roles(first as Server);
    await startPaying(active);
    await paysMore(active);
    const paid = await stopPaying(active);
    // The frozen standbys cannot acknowledge the handover.
    const warnings = await active.run(
      async ({ system, notes }, pids) => {
        const before = notes.warnings.length;
        for (const pid of pids) process.kill(pid, 'SIGSTOP');
        await system.close();
        return notes.warnings.slice(before);
      },
      others.map((it) => it.child.pid as number),
    );
    t.notMatch(warnings.join(), /could not commit/);
    await Promise.all([active, ...others].map((it) => it.kill()));
    const [restarted] = await cluster.startAll('bank');
    t.same(await totalsOn(restarted as Server), { out: paid, got: paid });
  },
);

repeatTest('a message whose step ends the process becomes a dead letter', async (t) => {
  const cluster = await clusterOf(t, { bank: BANK });
  const [first] = await cluster.startAll('bank');
  const [, standby] = await cluster.roles(first as Server);
  let deaths = 0;
  const supervise = (server: Server): void => {
    server.child.once('exit', () => {
      if (deaths < 0) return;
      deaths++;
      supervise(cluster.start(server.name, 'bank'));
    });
  };
  for (const server of cluster.servers.values()) supervise(server);
  const forward = ({ system }: Parameters<Parameters<Server['run']>[0]>[0]) =>
    void system.families.account.get('ann').send({ type: 'forward', what: 'die' }).catch(Object);
  await standby.run(forward);
  let letters: string[] = [];
  await until(async () => {
    const list = cluster.servers.get('a')?.run(async ({ system }) => {
      return (await system.deadLetters.list()).map(({ error }: { error: Error }) => error.message);
    });
    letters = await list?.catch(() => []);
    return letters.length > 0;
  });
  t.match(letters, [/'die' has ended the process/]);
  t.ok(deaths <= 4, `${deaths} servers have died`);
  deaths = -1;
});

repeatTest(
  'after an edit of the files, an actor restarts with the code of its server',
  async (t) => {
    const cluster = await clusterOf(t, { bank: BANK });
    const servers = await cluster.startAll('bank');
    const first = servers[0] as Server;
    appendFileSync(join(cluster.folder, 'bank.mjs'), "throw new Error('the next release');");
    await first.run(async ({ system, FOREVER }) => {
      await system.restart('till');
      await system.actors.till.ask({ type: 'sell', print: 'receipt' }, FOREVER);
    });
    await startPaying(first);
    await paysMore(first);
    const paid = await stopPaying(first);
    t.same(await totalsOn(first), { out: paid, got: paid });
  },
);

repeatTest('a step that hangs blocks only its own thread', async (t) => {
  const cluster = await clusterOf(t, { bank: BANK });
  const [first] = await cluster.startAll('bank');
  const [active, standby] = await cluster.roles(first as Server);
  const codes = await standby.run(async ({ system, FOREVER }) => {
    const hung = await system.actors.till.send({ type: 'hang' }).catch(Object);
    await system.families.account.get('ann').send({ type: 'credit' }, FOREVER);
    await system.restart('till');
    const { sales } = await system.actors.till.ask({ type: 'sell', print: 'receipt' }, FOREVER);
    return [hung.code, sales, system.health().cluster.active.server];
  });
  t.same(codes, ['TIMEOUT', 1, active.name]);
});
