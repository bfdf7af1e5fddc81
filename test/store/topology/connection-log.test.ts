import { test } from 'tap';
import { ConnectionLog } from '../../../src/store/topology/connection-log.js';

const up = { server: 'b', isConnected: true, reason: undefined };
const down = (reason: string) => ({ server: 'b', isConnected: false, reason });
const bootstrapping = down('it is still bootstrapping and does not belong to a cluster yet');
const refused = down('connection refused');

function levelsOf(...events: Parameters<ConnectionLog['report']>[0][]): string[] {
  const levels: string[] = [];
  const log = new ConnectionLog((_server, _message, level) => levels.push(level));
  for (const event of events) log.report(event);
  log.close();
  return levels;
}

test('connection log: a healthy start has no warning, but an outage has', async (t) => {
  t.same(levelsOf(bootstrapping, refused, up), ['info', 'info', 'info']);
  t.same(levelsOf(down("it does not list 'a' as a member"), up), ['info', 'info']);
  t.same(levelsOf(up, refused, up), ['info', 'warn', 'warn']);
  t.same(levelsOf(down('its certificate has expired'), up), ['warn', 'warn']);
});

test('connection log: an outage causes one warning, until its cause changes', async (t) => {
  const closed = down('it closed the connection');
  t.same(levelsOf(up, closed, refused, closed, refused), ['info', 'warn']);
  t.same(levelsOf(up, refused, down('its certificate has expired')), ['info', 'warn', 'warn']);
  t.same(levelsOf(up, refused, up, refused), ['info', 'warn', 'warn', 'warn']);
});

test('connection log: a planned restart is no crash, and gives no advice', async (t) => {
  const warnings: string[] = [];
  const log = new ConnectionLog((_, message, level) => level === 'warn' && warnings.push(message));
  const closed = down('it closed the connection; it may have stopped or crashed');
  const restart = [closed, refused, bootstrapping, down("it does not list 'a' as a member"), up];
  log.report(up);
  log.expectStop('b');
  for (const event of [...restart, ...restart]) log.report(event);
  log.close();
  t.match(warnings, [/^has stopped in a planned/, 'is connected', /crashed$/, 'is connected']);
});

test('connection log: a restarted server that keeps refusing causes a warning', async (t) => {
  const warning = await new Promise((resolve) => {
    const log = new ConnectionLog((_, message, level) => level === 'warn' && resolve(message), 1);
    log.report(up);
    log.report(bootstrapping);
  });
  t.match(warning, /still bootstrapping/);
});

test('connection log: a server that does not start causes a warning', async (t) => {
  const warning = await new Promise((resolve) => {
    const log = new ConnectionLog((_, message, level) => level === 'warn' && resolve(message), 1);
    log.report(bootstrapping);
    log.report(refused);
  });
  t.equal(warning, 'cannot be reached: connection refused');
});
