/** No public function ignores an option in silence: `signal` aborts, and unknown names warn. */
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

const warnings: string[] = [];
process.removeAllListeners('warning');
process.on('warning', ({ message }) => warnings.push(message));

/** Node emits warnings in the next tick. */
async function takeWarnings(): Promise<string[]> {
  await new Promise(setImmediate);
  return warnings.splice(0);
}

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
  t.same(await takeWarnings(), [], 'the library passes no unknown options itself');
});

test('signal: every call that waits is aborted, and warns of an unknown option', async (t) => {
  const [store, shards, machine, raft, system] = await Promise.all([
    startStore({ replicas: 1 }),
    startStore({ replicas: 1, groups: 1 }),
    startReplicated({ stateMachine, replicas: 1 }),
    RaftCluster.start({ nodes: 1, timeoutMs: HOUR_MS }),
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
  for (const [at, call] of calls.entries()) {
    const error = await abortSoon((options) => call({ ...options, [`extra${at}`]: 1 }));
    t.match(error, { code: 'INTERRUPTED' }, String(call));
    t.equal((error as Error).cause, 'enough');
    t.match(await takeWarnings(), [`has no option 'extra${at}'`]);
  }
  await system.spawn({ name: 'hanging', module });
  t.equal((await raft.applied('n1', { signal: AbortSignal.abort() }).next()).done, true);
});

test('options: a call with an unknown option still works, and warns once', async (t) => {
  const extra = (options: object): object => options;
  const machine = await startReplicated({ stateMachine, replicas: 1, ...extra({ groups: 2 }) });
  const server = await startKvServer(extra({ dataDir: 'none' }));
  t.teardown(() => Promise.all([machine.close(), server.close()]));
  const clerk = server.clerk();
  for (const version of [1, 2]) t.equal(await clerk.put('k', 'v', extra({ ttl: 5 })), version);
  const entry = (await clerk.getEntry('k')) as conclave.Entry;
  await clerk.atomic({ checks: [entry], puts: [entry] });
  t.equal(await clerk.get('k', extra({ timeout: 5 })), 'v');
  t.same(await Promise.all(['k'].map(clerk.get as never, clerk)), ['v'], 'an index is no option');
  conclave.checkLinearizable([], conclave.models.kv, extra({ limit: 1 }));
  server.network.setLink('a', 'b', extra({ loss: 1 }));
  await clerk.atomic({ puts: [{ key: 'k', value: 'v', ...extra({ lease: 1 }) }] });
  const found = await takeWarnings();
  t.match(found, [
    /^startReplicated has no option 'groups'/,
    /^startKvServer has no option 'dataDir'/,
    /^put has no option 'ttl' and ignores it; did you mean 'ttlMs'/,
    /^get has no option 'timeout' .* did you mean 'timeoutMs'/,
    /^checkLinearizable has no option 'limit'/,
    /^setLink has no option 'loss'/,
    /^a put of atomic has no option 'lease' and ignores it; its options are: key, value, ttlMs/,
  ]);
  t.equal(found.length, 7);
});
