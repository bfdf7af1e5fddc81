import { test } from 'tap';
import type { LogLine } from '../../../src/runtime/host/control-protocol.js';
import { OverflowReports } from '../../../src/runtime/host/overflow-reports.js';
import { Registrar } from '../../../src/runtime/host/registrar.js';
import { LinkPolicy } from '../../../src/runtime/router/link-policy.js';
import { PLAIN_LINK } from '../../../src/runtime/router/link-settings.js';
import { LinkTable } from '../../../src/runtime/router/link-table.js';
import { ThreadRouter } from '../../../src/runtime/router/thread-router.js';

const now = (): number => 0;

function start() {
  const lines: LogLine[] = [];
  const reports = new OverflowReports(now, (line) => lines.push(line));
  const take = (): string[] =>
    lines.splice(0).map(({ actor, fields: { limit, count } = {} }) => `${actor} ${limit} ${count}`);
  return { reports, take };
}

test('overflow: the first drop is reported at once, and the rest once per interval', async (t) => {
  const { reports, take } = start();
  const drop = (): void => {
    for (let i = 0; i < 100; i++) {
      reports.add('mailbox', { from: `sender${i}`, to: 'a', kind: 'custom' });
      reports.add('connection', { from: 'a', to: `receiver${i}@b`, kind: 'custom' });
      reports.add('mailbox', { from: 'n1', to: 'n2', kind: 'raftAppend' });
    }
  };
  for (const when of ['at first', 'after an interval without drops']) {
    drop();
    t.same(take(), ['a mailbox 1', '@b connection 1'], when);
    reports.flush();
    drop();
    t.same(take(), ['a mailbox 99', '@b connection 99']);
    reports.flush();
    reports.flush();
    t.same(take(), ['a mailbox 100', '@b connection 100']);
  }
});

test('overflow: the router reports each of its queues', async (t) => {
  const { reports, take } = start();
  const directory = new Registrar({ capacity: 4 });
  for (const name of ['me', 'slow', 'booting', 'unconnected']) {
    directory.place(directory.register(name), name === 'unconnected' ? 1 : 0, 1);
  }
  const table = new LinkTable(new SharedArrayBuffer(LinkTable.bytes(4)), 4);
  table.set(0, 1, { ...PLAIN_LINK, delay: { kind: 'constant', micros: 500 } });
  const policy = new LinkPolicy({ table, seed: 1, nameOf: String });
  const router = new ThreadRouter({
    thread: 0,
    directory,
    policy,
    now,
    arrived: () => {},
    wake: () => {},
    hasTenants: true,
    heldMax: 2,
    onOverflow: reports.add,
  });
  const send = (to: string, count: number, sizeBytes: number): string[] => {
    const payload = new Uint8Array(sizeBytes);
    for (let i = 0; i < count; i++) router.send(0, 1, { to, kind: 'custom', payload });
    router.deliverDue(0);
    reports.flush();
    return take();
  };
  t.same(send('slow', 5, 1), ['slow delayed 1', 'slow delayed 2']);
  t.same(send('booting', 4_097, 1), ['booting starting 1']);
  t.same(send('unconnected', 4, 2 ** 22), ['unconnected starting 1', 'unconnected starting 3']);
});
