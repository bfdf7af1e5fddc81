/** Rolling deploys and rollbacks with real stores and remote clients. */
import { EventEmitter, once } from 'node:events';
import { assign, createMachine } from 'xstate';
import { connectDurable, type Migrate, startDurable } from '../../../src/entry/durable.js';
import { repeatTest, test } from '../../repeats.js';
import { freePorts } from '../../store/bootstrap/fleet.js';

const OUTDATED = { code: 'INCOMPATIBLE', message: /a later deploy/ };
const DEPOSIT = { type: 'deposit', euros: 10 };

function account(version: string, unit: number) {
  const deposit = assign(({ context, event }) => ({
    balance: context['balance'] + unit * Object(event).euros,
  }));
  return {
    account: createMachine({
      version,
      context: { balance: 0 },
      on: { deposit: { actions: deposit } },
    }),
  };
}

const toCents: Migrate = ({ version, value, context }) =>
  version === '1' ? { value, context: { balance: 100 * context.balance } } : undefined;

test('an old remote client cannot add euros to cents, even if it restarts', async (t) => {
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const machines = { other: createMachine({}) };
  const dataDir = t.testdir();
  const server = await startDurable({ machines, join: servers, peerPort, dataDir });
  const handles: { close(): Promise<void> }[] = [server];
  const connect = async (options: Omit<Parameters<typeof connectDurable>[0], 'servers'>) => {
    const durable = await connectDurable({ ...options, servers });
    handles.unshift(durable);
    return durable;
  };
  try {
    const old = await connect({ machines: account('1', 1), worker: false });
    await (await old.create('account', 'ann')).send(DEPOSIT);
    const next = await connect({ machines: account('2', 100), migrate: { account: toCents } });
    await t.resolves(old.get('account', 'ann').send(DEPOSIT), 'before the migration');
    await next.get('account', 'ann').send({ type: 'touch' });
    for (const process of [old, await connect({ machines: account('1', 1) })]) {
      await t.rejects(process.get('account', 'ann').send(DEPOSIT), OUTDATED);
    }
    t.equal((await next.get('account', 'ann').send(DEPOSIT)).context.balance, 3_000);
  } finally {
    for (const handle of handles) await handle.close();
  }
});

test('the only process of a store rolls back at once, and says so', async (t) => {
  const messages: string[] = [];
  const onError = ({ message }: Error): void => void messages.push(message);
  const options = { dataDir: t.testdir(), replicas: 1, onError };
  for (const version of ['1', '2', '1']) {
    await using durable = await startDurable({ ...options, machines: account(version, 1) });
    await t.resolves((await durable.create('account', 'ann')).send(DEPOSIT));
  }
  t.match(messages, { length: 1, 0: /'account' was rolled back/ });
});

test('with attach, a restart is no rollback, but a hot reload that undoes an edit is', async (t) => {
  const options = { dataDir: t.testdir(), replicas: 1, attach: true, onError: () => {} };
  const start = (version: string) => startDurable({ ...options, machines: account(version, 1) });
  await (await start('1')).close();
  await using second = await start('2');
  await second.create('account', 'ann');
  await using restarted = await start('1');
  await t.rejects(restarted.get('account', 'ann').send(DEPOSIT), OUTDATED);
  await using edited = await start('3');
  await edited.get('account', 'ann').send(DEPOSIT);
  await using undone = await start('2');
  await t.resolves(undone.get('account', 'ann').send(DEPOSIT));
});

repeatTest('with attach, the only process of a directory rolls back at once', async (t) => {
  const options = { dataDir: t.testdir(), replicas: 1, attach: true, onError: () => {} };
  const start = (version: string) => startDurable({ ...options, machines: account(version, 1) });
  for (const version of ['1', '2', '1']) {
    await using durable = await start(version);
    await t.resolves((await durable.create('account', 'ann')).send(DEPOSIT));
  }
  // A client may still be about to reconnect when the owner restarts.
  const owner = await start('2');
  await owner.get('account', 'ann').send(DEPOSIT);
  await (await start('2')).close();
  await owner.close();
  await using restarted = await start('1');
  await t.rejects(restarted.get('account', 'ann').send(DEPOSIT), OUTDATED);
});

repeatTest('a hot reload of a remote client moves the timers to the newest handle', async (t) => {
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const other = { other: createMachine({}) };
  const server = { peerPort, join: servers };
  await using _server = await startDurable({ machines: other, dataDir: t.testdir(), ...server });
  const timers = new EventEmitter();
  const connect = (handle: string) => {
    const after = { 50: { actions: () => void timers.emit('fired', handle) } };
    return connectDurable({ servers, machines: { timer: createMachine({ after }) } });
  };
  await using old = await connect('old');
  await using _reloaded = await connect('new');
  const fired = once(timers, 'fired');
  await old.create('timer', '1');
  t.strictSame(await fired, ['new']);
});
