/** `conclave serve --join`: a cluster of processes on this machine. */
import { t as file } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { ask, Fleet } from './fleet.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c'];

// The system suite kills random servers in `kills.system.test.ts`.
repeatTest(
  'serve --join: three servers bootstrap one store, which survives the loss of any of them',
  async (t) => {
    const fleet = await Fleet.of(t, NAMES);
    await fleet.startAll();
    for (const name of NAMES) t.equal(await ask(fleet.get(name).port, 'SET', name, '1'), 'OK');
    for (const name of NAMES) {
      const others = NAMES.filter((it) => it !== name);
      await fleet.get(name).end('SIGKILL');
      const [first = '', second = ''] = others;
      const { port: left } = fleet.get(first);
      t.equal(await ask(left, 'SET', name, '2'), 'OK', `without ${name} it is written`);
      t.equal(await ask(fleet.get(second).port, 'GET', name), '2', 'and read at the other');
      const port = await fleet.start(name).ready();
      t.equal(await ask(port, 'GET', name), '2', 'the same command brings it back');
    }
  },
);

test('serve --join: a stopped server exits with 0 and can rejoin', async (t) => {
  const fleet = await Fleet.of(t, NAMES);
  await fleet.startAll();
  await ask(fleet.get('a').port, 'SET', 'key', 'value');
  t.equal(await fleet.get('a').end('SIGTERM'), 0);
  t.equal(await ask(fleet.get('b').port, 'GET', 'key'), 'value');
  await fleet.start('a').ready();
  const codes = await Promise.all(NAMES.map((name) => fleet.get(name).end('SIGTERM')));
  t.same(codes, [0, 0, 0], 'all at once');
  await fleet.startAll();
  t.equal(await ask(fleet.get('c').port, 'GET', 'key'), 'value');
});

repeatTest(
  'serve --join: bootstrap waits for a server that is missing or has a different list',
  async (t) => {
    const fleet = await Fleet.of(t, NAMES);
    const [a, b, c] = fleet.list.split(',');
    const early = fleet.start('a');
    const other = fleet.start('b', { list: `${a},${b}` });
    await early.until(() => early.stderr.includes(`${c}: connection refused`));
    await early.until(() => early.stderr.includes(`${b}: it was started with another list`));
    t.match(early.stderr, /use the same --join/);
    t.equal(await other.end('SIGTERM'), 0);
    const rest = [fleet.start('b'), fleet.start('c')];
    await Promise.all([early, ...rest].map((it) => it.ready()));
    t.equal(await ask(early.port, 'SET', 'key', 'value'), 'OK');
  },
);
