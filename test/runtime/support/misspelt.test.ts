import { test } from 'tap';
import {
  ActorSystem,
  mapReduce,
  RaftCluster,
  startReplicated,
  startServer,
  startStore,
} from '../../../src/entry/lazy.js';
import { refuseMisspelt } from '../../../src/runtime/support/misspelt.js';

test('options: a typo is refused with a suggestion before anything starts', async (t) => {
  const replicated = { stateMachine: './none.js' };
  const cases: readonly (readonly [(given: never) => Promise<unknown>, object, RegExp])[] = [
    [startStore, { datadir: 'd' }, /startStore has no option 'datadir'; did you mean 'dataDir'/],
    [startStore, { replica: 5 }, /'replicas'/],
    [startServer, { 'data-dir': 'd' }, /'dataDir'/],
    [startServer, { times: { request: 5 } }, /'requestMs'/],
    [(it) => ActorSystem.start(it), { datDir: 'd' }, /'dataDir'/],
    [(it) => ActorSystem.start(it), { network: { prest: 'lan' } }, /'preset'/],
    [(it) => RaftCluster.start(it), { nodes: 1, heartbeatsMs: 5 }, /'heartbeatMs'/],
    [
      (it) => RaftCluster.start(it),
      { nodes: 1, options: { heartbeatMicors: 5 } },
      /'heartbeatMicros'/,
    ],
    [startReplicated, { ...replicated, maxRaftSate: 5 }, /'maxRaftState'/],
    [mapReduce, { app: 'wc', inputs: [], taskTimeout: 5 }, /'taskTimeoutMs'/],
  ];
  for (const [start, options, message] of cases) {
    await t.rejects(start(options as never), { code: 'USAGE', message }, String(message));
  }
});

test('options: other unknown names only produce warnings', (t) => {
  const names = { dataDir: 0, nodes: 0, host: 0, fsync: 0, taskTimeoutMs: 0 };
  const given = {
    dataDir: 'd',
    datadir: 'of another',
    node: undefined,
    port: 1,
    hots: 1,
    async: 1,
  };
  const others = { date: 1, data: 1, directory: 'd', timeoutMs: 5, task: 'a', name: 'b', dir: 'c' };
  const warnings = t.capture(process, 'emitWarning');
  refuseMisspelt('it', { ...given, ...others } as object, names as object);
  refuseMisspelt('it', undefined, names);
  t.equal(warnings().length, 11, 'one for each unknown name that has a value');
  t.end();
});
