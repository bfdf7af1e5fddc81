/**
 * A user's program that imports every entry point and calls every function of the main one. The
 * smoke test copies this file into an installation. It prints the names of the main exports.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import * as conclave from 'conclave';
import { startSystem } from 'conclave/system';
import { createMachine } from 'xstate';

const { exports } = createRequire(import.meta.url)('conclave/package.json');
for (const path of Object.keys(exports).filter((it) => it !== './package.json')) {
  const names = Object.keys(await import(`conclave${path.slice(1)}`));
  // This entry point has only types.
  if (path !== './lab') assert.notDeepEqual(names, [], path);
}

const telemetry = await conclave.startTelemetry({ port: 0, logLevel: 'error' });
const options = { dataDir: 'store', replicas: ['first'], telemetry };
const starting = conclave.startStore(options);
options.replicas = ['changed after the call'];
const store = await starting;
assert.deepEqual(store.nodes, ['first']);
await store.clerk().put('key', 'value');
await store.backup('store.backup');
const metrics = await fetch(`http://${telemetry.address}/metrics`);
assert.match(await metrics.text(), /^conclave_serving 1/m);
await store.close();
await telemetry.close();
await conclave.verifyBackup({ from: 'store.backup' });
await conclave.recover({ dataDir: 'store', confirm: () => true });
await conclave.restore({ from: 'store.backup', dataDir: 'restored' });
const sharded = await conclave.startStore({ dataDir: 'restored', groups: 1, replicas: 1 });
assert.equal(await sharded.clerk().get('key'), 'value');
await sharded.close();

await (await conclave.startKvServer()).close();
await (await conclave.startServer({ memory: true, port: 0, replicas: 1 })).close();
const raft = await conclave.RaftCluster.start({ nodes: 1, memory: true });
await raft.submit('command');
await raft.close();

for (const layout of [{}, { groups: 1 }]) {
  const machines = { empty: createMachine({}) };
  const durable = await conclave.startDurable({ machines, memory: true, replicas: 1, ...layout });
  await durable.create('empty', 'id');
  await durable.close();
}

const echo = 'export default class { apply(it) { return it; } snapshot() {} restore() {} }';
writeFileSync('echo.mjs', echo);
await (
  await conclave.startReplicated({ stateMachine: resolve('echo.mjs'), replicas: 1, memory: true })
).close();

const actors = `import { defineSystem } from 'conclave/system';
import { createMachine } from 'xstate';
export default defineSystem({ actors: { a: { machine: createMachine({}) } } }) as unknown;`;
writeFileSync('actors.ts', actors);
await (await startSystem({ module: 'actors.ts' })).close();

const system = await conclave.ActorSystem.start();
const visualizer = await conclave.visualize(system);
assert.equal((await fetch(visualizer.address)).status, 200);
await visualizer.close();
await system.close();

await conclave.mapReduce({ app: 'wc', inputs: ['echo.mjs'], out: 'counts' });
const simulated = conclave.simulate({ scenario: 'raft', seed: 1, durationMicros: 1e5 });
assert.equal(simulated.scenario, 'raft');
console.log(Object.keys(conclave).join());
