import { readdirSync } from 'node:fs';
import { test } from 'tap';
import { createMachine } from 'xstate';
import {
  ActorSystem,
  mapReduce,
  RaftCluster,
  startDurable,
  startReplicated,
  startServer,
  startStore,
} from '../../../src/entry/lazy.js';
import {
  BOOLEAN,
  checkCallOptions,
  checkOptions,
  TIMEOUT,
} from '../../../src/runtime/support/misspelt.js';

test('options: a typo is refused with a suggestion before anything starts', async (t) => {
  const replicated = { stateMachine: './none.js' };
  const cases: readonly (readonly [(given: never) => Promise<unknown>, object, RegExp])[] = [
    [startStore, { datadir: 'd' }, /startStore has no option 'datadir'; did you mean 'dataDir'/],
    [startStore, { data: 'd' }, /'dataDir'/],
    [startStore, { replica: 5 }, /'replicas'/],
    [startServer, { 'data-dir': 'd' }, /'dataDir'/],
    [startServer, { times: { request: 5 } }, /'requestMs'/],
    [(it) => ActorSystem.start(it), { datDir: 'd' }, /'dataDir'/],
    [(it) => ActorSystem.start(it), { network: { prest: 'lan' } }, /'preset'/],
    [(it) => RaftCluster.start(it), { nodes: 1, heartbeatsMs: 5 }, /'heartbeatMs'/],
    [
      (it) => RaftCluster.start(it),
      { nodes: 1, memory: true, options: { heartbeatMicors: 5 } },
      /'heartbeatMicros'/,
    ],
    [startReplicated, { ...replicated, maxRaftSate: 5 }, /'maxRaftState'/],
    [mapReduce, { app: 'wc', inputs: [], taskTimeout: 5 }, /'taskTimeoutMs'/],
  ];
  for (const [start, options, message] of cases) {
    await t.rejects(start(options as never), { code: 'USAGE', message }, String(message));
  }
});

test('options: every function that starts a store needs dataDir or memory: true', async (t) => {
  const stateMachine = new URL('../../fixtures/bank.js', import.meta.url);
  const starts: readonly ((given: object) => Promise<unknown>)[] = [
    (it) => startStore(it),
    (it) => startStore({ groups: 2, ...it }),
    (it) => startServer({ port: 0, ...it }),
    (it) => startReplicated({ stateMachine, ...it }),
    (it) => startDurable({ machines: { m: createMachine({}) }, ...it }),
    (it) => RaftCluster.start({ nodes: 1, ...it }),
  ];
  const refused = [
    [{}, /^dataDir is not set: .* or memory: true/],
    [{ dataDir: undefined, memory: false, fsync: true }, /^dataDir is not set/],
    [{ dataDir: '' }, /^dataDir is empty/],
    [{ dataDir: null }, /^dataDir must be a string/],
    [{ memory: 'false' }, /^memory must be a boolean, not 'false'/],
    [{ memory: true, dataDir: 'd' }, /cannot be used together/],
    [{ dataDir: 'd', fsync: null }, /^fsync must be a boolean/],
    [{ memory: true, electionMs: 300 }, /^electionMs must be two numbers/],
    [{ memory: true, options: { leaseReads: 'no' } }, /^leaseReads must be a boolean/],
  ] as const;
  for (const start of starts) {
    for (const [options, message] of refused) {
      await t.rejects(start(options), { code: 'USAGE', message }, `${start} ${message}`);
    }
  }
  await t.rejects(startStore('./data' as never), /^startStore takes \{ .*dataDir/);
});

test('options: an option that needs shards or a cluster is refused without them', async (t) => {
  const stateMachine = new URL('../../fixtures/bank.js', import.meta.url);
  await t.rejects(startStore({ memory: true, threads: 2 }), /'threads' needs groups, shards or/);
  await t.rejects(startStore({ memory: true, certs: 'certs' }), /'certs' needs join/);
  await t.rejects(startReplicated({ stateMachine, memory: true, name: 'a' }), /need --join/);
});

test('options: an unknown name or an invalid value is refused', (t) => {
  const names = { isOn: BOOLEAN, timeoutMs: TIMEOUT, signal: 0, input: 0 };
  const check = (options: unknown) => () => checkOptions('call', options as object, names);
  for (const [options, message] of [
    [{ other: null }, /^call has no option 'other'; its options are: isOn, timeoutMs, signal, in/],
    [{ timeout: 1, timeoutMs: 1 }, /did you mean 'timeoutMs'/],
    [Object.create({ other: 1 }), /has no option 'other'/],
    [new AbortController().signal, /^call takes .* not an instance of AbortSignal/],
    [{ isOn: 'false' }, /^isOn must be a boolean, not 'false'/],
    [{ timeoutMs: Number.NaN }, /^timeoutMs must be a number/],
    [{ signal: new AbortController() }, /^signal must be an AbortSignal, not an instance of/],
    [Promise.resolve({}), /await it first/],
    [5, /^call takes \{ isOn, timeoutMs, signal, input \}, not 5/],
    ['key', /^call takes/],
    [[], /^call takes/],
  ] as const) {
    t.throws(check(options), { code: 'USAGE', message });
  }
  for (const options of [undefined, null, false, { other: undefined, signal: null, input: 'x' }]) {
    t.doesNotThrow(check(options));
  }
  t.doesNotThrow(
    () => checkCallOptions<object>('call', 5 as never, names),
    'the index of Array.map',
  );
  t.end();
});

test('options: a password with join needs certs', async (t) => {
  const dataDir = t.testdir();
  const started = startServer({ dataDir, port: 0, password: 'secret', join: ['127.0.0.1:1'] });
  await t.rejects(started, { code: 'USAGE', message: /^a password with --join needs --certs/ });
  t.same(readdirSync(dataDir), []);
});
