import { t as file, test } from 'tap';
import { compareScripts } from './differential/compare-scripts.js';
import { compareServers } from './differential/differential.js';
import { MachineServer, WholeServer } from './differential/machine-server.js';
import { startServed } from './differential/served.js';
import { startRedis, whyNoRedis } from './differential/servers.js';

file.setTimeout(0);

/** Why, if there is nothing to compare with. */
const skip = whyNoRedis() ?? false;

/** `SEED=7 COMMANDS=100000` runs that one, as long as that. */
const seed = Number(process.env['SEED'] ?? 1);
const commands = Number(process.env['COMMANDS'] ?? 2500);

test('redis: random commands are answered as Redis answers them, byte for byte', {
  skip,
}, async (t) => {
  const redis = await startRedis();
  t.teardown(() => redis.stop());
  const result = await compareServers(new MachineServer(), redis, { commands, seed });
  t.same(result.differences, [], `SEED=${seed} COMMANDS=${commands}`);
  t.ok(result.compared >= commands);
  t.ok(result.byCommand.size > 45, `${result.byCommand.size} different commands`);
});

test('redis: shards with different clocks answer as one Redis does', { skip }, async (t) => {
  const redis = await startRedis();
  t.teardown(() => redis.stop());
  const result = await compareServers(new WholeServer(5), redis, { commands, seed });
  t.same(result.differences, [], `SEED=${seed} COMMANDS=${commands}`);
});

test('redis: random scripts are answered as Redis answers them, byte for byte', {
  skip,
}, async (t) => {
  const redis = await startRedis();
  t.teardown(() => redis.stop());
  const scripts = commands;
  t.same(await compareScripts(new MachineServer(), redis, { scripts, seed }), [], `SEED=${seed}`);
});

test('redis: replies also match through the server and the replicated log', { skip }, async (t) => {
  const [redis, ours] = [await startRedis(), await startServed()];
  t.teardown(() => Promise.all([redis.stop(), ours.stop()]));
  const served = Math.ceil(commands / 5);
  const result = await compareServers(ours, redis, { commands: served, seed });
  t.same(result.differences, [], `SEED=${seed} COMMANDS=${commands}`);
  t.ok(result.compared >= served);
});
