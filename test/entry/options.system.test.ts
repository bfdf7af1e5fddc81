/** No public function ignores an option: `signal` aborts, and unknown names are refused. */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import * as conclave from '../../src/index.js';

file.setTimeout(0);

const { ActorSystem, RaftCluster, startKvServer, startReplicated, startStore } = conclave;
const stateMachine = new URL('../fixtures/bank.js', import.meta.url);
const module = new URL('../fixtures/crashing-actor.js', import.meta.url);
const HANGS = 'data:text/javascript,await new Promise(() => setInterval(() => {}, 1000))';
const HOUR_MS = 3_600_000;

type Call = (options: { signal: AbortSignal }) => Promise<unknown>;

/** The error of a call whose signal is aborted after it has begun. */
function abortSoon(call: Call): Promise<unknown> {
  const controller = new AbortController();
  setImmediate(() => controller.abort('enough'));
  return call({ signal: controller.signal }).catch((error: unknown) => error);
}

test('signal: an aborted start leaves nothing running, and its directory free', async (t) => {
  const dataDir = (name: string) => join(t.testdirName, name);
  t.testdir();
  const starts: readonly Call[] = [
    (it) => startStore({ ...it, dataDir: dataDir('store') }),
    (it) => startStore({ ...it, groups: 1, replicas: 1, dataDir: dataDir('shards') }),
    (it) => startReplicated({ ...it, stateMachine: HANGS, dataDir: dataDir('replicated') }),
    (it) => RaftCluster.start({ ...it, nodes: 1, dataDir: dataDir('raft') }),
    (it) => startKvServer(it),
  ];
  for (const start of starts) {
    await t.rejects(start({ signal: AbortSignal.abort() }), { code: 'INTERRUPTED' });
    t.match(await abortSoon(start), { code: 'INTERRUPTED' }, String(start));
  }
  await t.rejects(ActorSystem.start({ signal: AbortSignal.abort() }), { code: 'INTERRUPTED' });
  const controller = new AbortController();
  const store = await startStore({ signal: controller.signal, dataDir: dataDir('store') });
  controller.abort();
  t.equal(await store.clerk().put('k', 'v'), 1, 'a later abort does not stop the store');
  await store.close();
});

test('signal: every call that waits is aborted, and refuses an unknown option', async (t) => {
  const [store, shards, machine, raft, system] = await Promise.all([
    startStore({ replicas: 1, memory: true }),
    startStore({ replicas: 1, groups: 1, memory: true }),
    startReplicated({ stateMachine, replicas: 1, memory: true }),
    RaftCluster.start({ nodes: 1, timeoutMs: HOUR_MS, memory: true }),
    ActorSystem.start(),
  ]);
  t.teardown(() => Promise.all([store, shards, machine, raft, system].map((it) => it.close())));
  const clerk = store.clerk();
  const held = await clerk.lock('held').acquire({ releaseOnClose: false });
  await system.spawn({ name: 'paused', module });
  system.network.disconnect('paused');
  await Promise.all([store, machine, raft].map((it) => it.kill('n1')));
  await shards.kill(shards.leader(1));
  const never = new Promise<string>(() => {});
  const request = { to: 'paused', kind: 'custom', payload: new Uint8Array() } as const;
  const me = system.endpoint('me');

  const calls: readonly Call[] = [
    (it) => clerk.get('k', it),
    (it) => clerk.getBytes('k', it),
    (it) => clerk.getVersioned('k', it),
    (it) => clerk.put('k', 'v', it),
    (it) => clerk.append('k', 'v', it),
    (it) => clerk.fetchAppend('k', 'v', it),
    (it) => clerk.putIf('k', 'v', 0, it),
    (it) => clerk.delete('k', it),
    (it) => clerk.lock('l').holder(it),
    (it) => clerk.election('e').leader(it),
    (it) => held.renew(undefined, it),
    (it) => held.release(it),
    (it) => shards.clerk().put('k', 'v', it),
    (it) => store.leader(it),
    (it) => store.kill(never, it),
    (it) => store.restart(never, it),
    (it) => machine.submit({}, it),
    (it) => machine.read('total', it),
    (it) => machine.snapshot(it),
    (it) => machine.leader(it),
    (it) => raft.leader(it),
    (it) => raft.propose('c', it),
    (it) => raft.submit('c', it),
    (it) => raft.start(never, 'c', it),
    (it) => raft.readIndex(it),
    (it) => raft.status(never, it),
    (it) => raft.transferLeadership('n1', it),
    (it) => raft.changeMembership({ voters: ['n1'], learners: [] }, it),
    (it) => system.spawn({ name: 'hanging', module: HANGS, ...it }),
    (it) => system.exited('paused', it),
    (it) => me.request({ ...request, timeoutMs: HOUR_MS, ...it }),
  ];
  for (const call of calls) {
    const refusal = { code: 'USAGE', message: /has no option 'extra'/ };
    await t.rejects(call({ extra: 1 } as never), refusal, String(call));
    const error = await abortSoon(call);
    t.match(error, { code: 'INTERRUPTED' }, String(call));
    t.equal((error as Error).cause, 'enough');
  }
  await system.spawn({ name: 'hanging', module });
  t.equal((await raft.applied('n1', { signal: AbortSignal.abort() }).next()).done, true);
});

test('options: the other functions refuse an unknown option too', async (t) => {
  const extra = { extra: 1 } as object;
  await using server = await startKvServer();
  await using store = await startStore({ memory: true, replicas: 1, groups: 1 });
  for (const call of [
    () => startReplicated({ stateMachine, memory: true, ...extra }),
    () => startKvServer(extra),
    () => conclave.checkLinearizable([], conclave.models.kv, extra),
    () => conclave.simulate({ scenario: 'raft', seed: 1, ...extra }),
    () => server.network.setLink('a', 'b', extra),
    () => server.clerk(extra),
    () => store.clerk(extra),
    () => store.admin(extra),
    () => store.admin().join({ gid: 2, ...extra }),
    () => store.admin().addReplica(1, extra),
    () => store.admin().status(extra),
    () => store.backup('none', extra),
  ]) {
    const refusal = { code: 'USAGE', message: /has no option 'extra'/ };
    await t.rejects(async () => call(), refusal, String(call));
  }
});
