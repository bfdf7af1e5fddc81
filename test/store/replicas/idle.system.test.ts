import { t as file, test } from 'tap';
import type { ActorSystem } from '../../../src/runtime/system/actor-system.js';
import { KvStore } from '../../../src/services/kv/kv-store.js';
import { openStore } from '../../../src/store/store.js';
import { localAccess } from '../../../src/store/store-access.js';

file.setTimeout(0);

const REQUESTS = ['rsmRead', 'rsmSubmit', 'raftAdmin', 'announce'];
/** Longer than any retry interval of the groups, the servers and the controller. */
const QUIET_MS = 1_100;
const DEADLINE_MS = 30_000;
const KV = {
  name: 'kv',
  module: new URL('../../../src/services/kv/kv-replica.js', import.meta.url),
};

/** Resolves with 'quiet' after a period without requests, or with the last one at the deadline. */
async function untilQuiet(system: ActorSystem): Promise<string> {
  let [last, finish] = ['', (_outcome: string): void => {}];
  const outcome = new Promise<string>((resolve) => {
    finish = resolve;
  });
  const quiet = setTimeout(() => finish('quiet'), QUIET_MS);
  const deadline = setTimeout(() => finish(last), DEADLINE_MS);
  const stop = system.observe((events) => {
    for (const event of events) {
      if (event.type !== 'send' || !REQUESTS.includes(event.kind)) continue;
      last = `${event.kind} from ${event.actor}`;
      quiet.refresh();
    }
  });
  await outcome;
  for (const timer of [quiet, deadline]) clearTimeout(timer);
  await stop();
  return outcome;
}

test('shards: an idle store sends no requests, and still follows the controller', async (t) => {
  const [store, system] = await openStore(
    KV,
    { memory: true, groups: 2, shards: 4, replicas: 1 },
    async (it) => {
      return [new KvStore(localAccess(it, await it.started)), it.replicas.system] as const;
    },
  );
  t.teardown(() => store.close());
  const [admin, clerk] = [store.admin(), store.clerk()];
  await clerk.put('key', 'value');
  t.equal(await untilQuiet(system), 'quiet');

  // Only an announcement tells the idle groups to move their shards, and the server to retire one.
  await admin.leave(2);
  t.same((await admin.query()).owners, [1, 1, 1, 1]);
  t.equal(await clerk.get('key'), 'value');
  t.equal(await untilQuiet(system), 'quiet');
});
