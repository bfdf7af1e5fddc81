/** What the logs and the timeouts of a system say about dead letters, stops and takeovers. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { t as file, test } from 'tap';
import { until } from '../../../until.js';
import { FOREVER, starterOf } from '../module-project.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const shop = (version: string) => `const order = createMachine({
  version: '${version}',
  context: ({ input }) => ({ name: input.name }),
  on: { fail: { actions: () => JSON.parse('{') } },
});
const to = ({ event }) => member('order', event.key, { create: { input: event.input } });
const shop = createMachine({ on: { send: { actions: sendTo(to, { type: 'fail' }) } } });
export default defineSystem({
  actors: { shop: { machine: shop, persist: true } },
  families: { order: { machine: order, persist: true } },
});`;

test('a dead letter is printed once, with its id and its exception', async (t) => {
  const printed = t.capture(console, 'error', () => {});
  const system = await starterOf(t, { shop: shop('1') })('shop', { onEvent: undefined as never });
  await system.actors.shop.send({ type: 'send', key: 'A', input: {} }, FOREVER);
  await system.actors.shop.send({ type: 'send', key: 'B' }, FOREVER);
  await until(async () => (await system.deadLetters.list(FOREVER)).length === 2);
  const asked = system.families.order.get('A').ask({ type: 'other' }, { timeoutMs: 1 });
  await t.rejects(asked, /may have ignored the event.*'strict: true'/);
  await system.close();
  const lines = printed.args().map(([line]) => String(line));
  t.equal(lines.length, 2, lines.join('\n'));
  for (const line of lines) t.match(line, /as the dead letter order@\d:\d+: .*Error.*shop\.mjs/s);
});

test('a cluster names a planned stop, a deploy, a failover and an outage', async (t) => {
  const cluster = await clusterOf(t, { v1: shop('1'), v2: shop('2') });
  await cluster.startAll('v1');
  const logs: string[] = [];
  const collect = async (): Promise<string> => {
    for (const server of cluster.servers.values().filter((it) => it.isAlive)) {
      logs.push(...(await server.run(({ notes }) => notes.warnings.splice(0))));
    }
    return logs.join('\n');
  };
  for (const name of 'abc') {
    await collect();
    await cluster.servers.get(name)?.close();
    await cluster.start(name, 'v2').started();
  }
  const [active, caller, other] = await cluster.roles(cluster.servers.get('a') as Server);
  const deploy = await collect();
  t.match(deploy, /has stopped in a planned shutdown/);
  t.match(deploy, /after a handover\. This deploy replaces version/);
  t.notMatch(deploy, /crash|'peers'/);

  await caller.run(({ system, FOREVER }) =>
    system.actors.shop.send({ type: 'send', key: 'A' }, FOREVER),
  );
  await active.kill();
  await until(async () => (await collect()).includes(`a failover from the server ${active.name}`));
  t.match(await collect(), /may have stopped or crashed|connection refused|ECONNRESET/);
  const discard = ({ system, FOREVER }: any) =>
    system.deadLetters.discard({ receiver: 'order' }, FOREVER);
  await until(async () => (await caller.run(discard)).succeeded === 1);

  await other.kill();
  await until(() => caller.run(({ system }) => system.health().cluster.active === undefined));
  const messages = await caller.run(({ system }) => {
    const order = system.families.order.get('A');
    const short = { timeoutMs: 10 };
    const calls = [
      order.send({ type: 'a' }, short),
      order.getSnapshot(short),
      system.deadLetters.list(short),
    ];
    return Promise.all(calls.map((it) => it.catch(({ message }: Error) => message)));
  });
  t.match(messages, Array(3).fill(/because no server is active; check that a majority/));
});
