/** An operator rolls a deploy back with `conclave instances`, and deals with what it has left. */
import { test } from 'tap';
import { connectDurable, instanceRef, startDurable } from '../../../src/entry/durable.js';
import { note, untyped } from '../../services/durable/fixtures.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';
import { conclave } from './child.js';
import { conclaveHere } from './in-process.js';

const { createMachine, raise, sendTo } = untyped;
const PAY = { type: 'pay' };
const REFUND = sendTo(instanceRef('order', 'messages'), { type: 'refund' });

const first = createMachine({ on: { pay: { actions: note } } });
const second = createMachine({
  on: {
    pay: { actions: note },
    plan: { actions: raise({ type: 'remind' }, { delay: 100 }) },
    cancel: { actions: [REFUND, REFUND] },
    remind: { actions: note },
    refund: { actions: note },
  },
});

test('instances: deploys --rollback, and then skip --all and retry', async (t) => {
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const reported = new Set<string | undefined>();
  const options = { leaseMs: 2_500, onError: ({ id }: { id?: string }) => void reported.add(id) };
  const local = { join: servers, peerPort, dataDir: t.testdir() };
  await using old = await startDurable({ ...options, ...local, machines: { order: first } });
  const run = async (line: string, start = conclaveHere) => {
    const words = ['instances', ...line.split(' '), '--servers', String(servers), '--json'];
    const { code, stdout } = await start(words);
    return { code, ...JSON.parse(stdout) };
  };
  const idsOf = async (status: string): Promise<string[]> => {
    const { instances } = await run(`list order --status ${status}`);
    return instances.map(({ id }: { id: string }) => id).sort();
  };
  const connect = (worker: boolean) =>
    connectDurable({ ...options, servers, machines: { order: second }, worker });
  await old.create('order', 'messages');
  const caller = await connect(false);
  for (const id of ['dropped', 'kept']) {
    await caller.get('order', id).send({ type: 'plan' }, { create: true });
  }
  await caller.get('order', 'sender').send({ type: 'cancel' }, { create: true });
  t.match(await run('deploys', conclave), {
    deploys: [
      { machine: 'order', status: 'replaced', processes: [{ role: 'worker' }] },
      { machine: 'order', status: 'current', processes: [{ role: 'caller' }] },
    ],
  });
  t.match(await run('deploys order --rollback'), { code: 1, error: { code: 'REFUSED' } });
  await caller.close();
  t.match(await run('deploys --rollback', conclave), {
    code: 0,
    deploys: [{ status: 'current' }, { status: 'rolled back', processes: [] }],
  });

  await until(() => ['dropped', 'kept', 'messages'].every((id) => reported.has(id)));
  await until(async () => (await idsOf('set-aside')).length >= 2);
  await until(async () => (await idsOf('retrying')).includes('messages'));
  t.same([await idsOf('set-aside'), await idsOf('retrying')], [['dropped', 'kept'], ['messages']]);
  await t.resolves(old.get('order', 'kept').send(PAY));
  t.match(await run('show order kept'), { timers: [], setAside: [{ type: 'remind' }] });
  t.match(await run('retry order kept'), {
    code: 1,
    error: { message: /its state does not handle it/ },
  });
  t.match(await run('skip order --all --limit 1'), { code: 0, continued: 1 });
  t.same((await old.get('order', 'messages').send(PAY)).context.notes, ['pay']);
  t.match(await run('skip order dropped'), { code: 0, status: 'active' });

  await using next = await connect(true);
  t.match(await run('retry order --all', conclave), { code: 0, continued: 1 });
  t.same((await next.get('order', 'kept').getSnapshot()).context.notes, ['pay', 'remind']);
});
