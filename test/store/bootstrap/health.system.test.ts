/** Health checks and status output while servers start and stop. */
import { t as file, test } from 'tap';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { until } from '../../until.js';
import { Fleet, freePorts, ServerProcess } from './fleet.js';

file.setTimeout(0);

test('serve --health-port: alive all the time, ready while it has a majority', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c'], '--election', '900', '--heartbeat', '150');
  const [health] = await freePorts(1);
  const get = async (path: string, method = 'GET') => {
    const answer = await fetch(`http://127.0.0.1:${health}${path}`, { method });
    return `${answer.status} ${(await answer.text()).trim()}`;
  };
  const a = new ServerProcess([
    ...['--join', fleet.list, '--name', 'a', '--peer-port', `${fleet.peerPorts.get('a')}`],
    ...['--data', fleet.dataOf('a'), '--port', '0', '--no-http', '--health-port', `${health}`],
  ]);
  t.teardown(() => a.end('SIGKILL'));
  await a.until(() => a.stderr.includes('waiting for other servers'));
  t.equal(await get('/livez'), '200 ok');
  t.match(await get('/readyz'), /^503 .*waiting for other servers: .*connection refused/);
  t.match([await get('/'), await get('/livez', 'POST')], [/^404/, /^405/]);

  await Promise.all([a, fleet.start('b'), fleet.start('c')].map((it) => it.ready()));
  t.match(a.stdout, ` health=127.0.0.1:${health}`);
  await fleet.get('c').end('SIGKILL');
  await until(async () => (await get('/readyz?verbose')) === '200 ok');
  const admin = (...words: string[]) => conclaveHere(['admin', '--port', `${a.port}`, ...words]);
  let status = '';
  await until(async () => {
    status = (await admin('status')).stdout;
    return /^b .* up +[\d.]+ ms +-?[\d.]+ ms +\S+ +c\d@b/m.test(status);
  });
  t.match(status, /^c .* unreachable .*\ncluster version \d+\nc cannot be reached: /m);
  t.match(status, /^b +control +up .*\n +log +up +[1-9].*\n +bulk +up .*\nc +control +down/m);

  await fleet.get('b').end('SIGKILL');
  await until(async () => (await get('/readyz')) === '503 no leader of group 1 is reachable');
  t.equal(await get('/livez'), '200 ok');
  for (const words of [
    ['drain', 'b'],
    ['replace', 'b', 'b'],
  ]) {
    t.match((await admin(...words)).stderr, /has no majority without .*start their servers/);
  }
  t.equal(await a.end('SIGTERM'), 0);
});
