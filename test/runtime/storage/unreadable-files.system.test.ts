/**
 * A server starts with a file whose reads fail with `EIO`. The replica is rebuilt if its group has
 * an intact majority. Otherwise nothing is moved. The system suite runs a sample.
 */
import { t as file } from 'tap';
import { isSelected, repeatTest, scaledTest } from '../../repeats.js';
import { assertFilled, endAll, fill, setBad, startServers } from './bad-disk-servers.js';

file.setTimeout(0);

const SHARDED = ['--groups', '2', '--shards', '1', '--threads', '1'];
const FILES = {
  log: /^actors\/g1[^/]+\/\d+\.log$/,
  snapshot: /^actors\/g1.*\.snapshot$/,
  'log identity': /^log-ids\/g1/,
  journal: /^actors\/journal.*\.log$/,
};
const LAYOUTS = {
  'one server': SHARDED,
  'no fsync': [...SHARDED, '--fsync', 'never'],
  cluster: SHARDED,
};
const SAMPLE = ['one server: log'];

for (const [layout, words] of Object.entries(LAYOUTS)) {
  for (const [kind, pattern] of Object.entries(FILES)) {
    const name = `${layout}: ${kind}`;
    if (name === 'no fsync: journal' || !isSelected(name, SAMPLE)) continue;
    scaledTest(`${name} is unreadable after a kill`, async (t) => {
      const servers = await startServers(t, layout === 'cluster' ? 3 : 1, words);
      const [a, ...others] = servers;
      await fill(servers);
      await endAll(servers, 'SIGKILL');
      const paths = a.paths(pattern);
      for (const path of paths) setBad(path);
      if (others.length === 0) {
        await t.rejects(a.start(), /EIO.*check the disk.*"code":"STORAGE"/);
        t.same(a.paths(/^retired/), [], 'without a majority, nothing is moved');
        for (const path of paths.slice(1)) setBad(path, false);
      }
      await Promise.all(servers.map((it) => it.start()));
      await a.untilLogged('replica_rebuilt');
      await assertFilled(t, a);
    });
  }
}

// The system suite checks this refusal on one server.
repeatTest('without a majority, a member with an unreadable log reports STORAGE', async (t) => {
  const servers = await startServers(t, 3, ['--groups', '1']);
  const [a] = servers;
  await fill(servers);
  await endAll(servers, 'SIGTERM');
  for (const path of a.paths(FILES.log)) setBad(path);
  await t.rejects(a.start(), /EIO.*has no majority.*"code":"STORAGE"/);
  t.same(a.paths(/^retired/), []);
});
