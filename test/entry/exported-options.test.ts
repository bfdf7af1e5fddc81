/** Every function that the package exports refuses an unknown option, before it has any effect. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { createMachine } from 'xstate';
import { defineSystem } from '../../src/services/system/index.js';
import {
  chartModel,
  drawMachine,
  layoutOverview,
  overviewOf,
} from '../../src/tools/charts/index.js';
import { Simulation } from '../../src/tools/sim/index.js';
import { ROOT } from '../suites.js';

const machine = createMachine({ initial: 'off', states: { off: { on: { press: 'on' } }, on: {} } });
const model = chartModel(machine);
const overview = overviewOf(model);

/** The arguments that precede the options of each function, static method and constructor. */
const WITH_OPTIONS: Readonly<Record<string, readonly unknown[]>> = {
  ...withoutArguments(`ActorSystem.start RaftCluster.start Simulation SimulationSession checkDeploy
    connectDurable connectStore connectSystem defineSystem durableScenario mapReduce recover restore
    simulate simulateVerified startDurable startKvServer startReplicated startServer startStore
    startSystem startTelemetry verifyBackup`),
  checkLinearizable: [[], undefined],
  drawMachine: [machine],
  instanceRef: ['order', '1'],
  layoutOverview: [overview],
  overviewOf: [model],
  overviewSvg: [await layoutOverview(overview)],
  testSystem: [defineSystem({ actors: { light: { machine } } })],
  visualize: [undefined],
};

const WITHOUT_OPTIONS = withoutArguments(`Chaos ConclaveError HistoryError chartModel createStepper
  decodeRecording defineActor encodeRecording exportNotes findScenario idempotencyKeyOf isShutdown
  keyOf layoutChart layoutOutline member outcomeOf parseHistory peer readActions readDriven
  reducerFor replay replayTrace scxmlIds sender senderOf statesOf toConfig toDot toGallery toJson
  toMermaid toScxml toSvg traceparentOf unchanged usualNodes withMissing writeTrace`);

/** The library creates the instances. `options.system.test.ts` calls their methods. */
const HANDLES = withoutArguments('Actor ActorSystem Endpoint Network RaftCluster');

const EXTRA = { extra: 1 } as object;
const REFUSAL = { code: 'USAGE', message: /'extra'/ };

function withoutArguments(names: string): Record<string, []> {
  return Object.fromEntries(names.split(/\s+/).map((name) => [name, []]));
}

type Exported = (...given: unknown[]) => unknown;

/** The functions and classes of all entry points. One name may have a function in several. */
async function exportedFunctions(): Promise<[name: string, value: Exported][]> {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const files = Object.values<Record<string, string>>(exports).flatMap((it) => {
    return [it['module-sync'], it['default']].filter((file) => file !== undefined);
  });
  const modules = await Promise.all(files.map((it) => import(pathToFileURL(join(ROOT, it)).href)));
  return modules
    .flatMap((it) => Object.entries<Exported>(it))
    .filter(([, value]) => typeof value === 'function');
}

test('options: each exported function refuses an unknown option, or takes none', async (t) => {
  const exported = await exportedFunctions();
  const listed = Object.keys({ ...WITH_OPTIONS, ...WITHOUT_OPTIONS, ...HANDLES });
  t.same(
    new Set(exported.map(([name]) => name).sort()),
    new Set(listed.filter((it) => !it.includes('.')).sort()),
    'add a new export to one of the lists in this file',
  );
  for (const [path, leading] of Object.entries(WITH_OPTIONS)) {
    const [name = '', method] = path.split('.');
    for (const [, value] of exported.filter(([it]) => it === name)) {
      const call = async (...given: unknown[]) => {
        if (method !== undefined) return Reflect.get(value, method)(...given);
        return /^[A-Z]/.test(name) ? Reflect.construct(value, given) : value(...given);
      };
      await t.rejects(call(...leading, EXTRA), REFUSAL, path);
    }
  }
});

test('options: the methods of a simulation refuse an unknown option', async (t) => {
  const sim = new Simulation({ seed: 1 });
  const behaviour = { boot: () => undefined, receive: () => [], perform: {} };
  const binding = { definition: { machine, ...behaviour } } as never;
  t.throws(() => sim.spawn('a', binding, EXTRA), REFUSAL);
  const actor = sim.spawn('a', binding);
  t.throws(() => actor.startWith(binding, EXTRA), REFUSAL);
  t.throws(() => actor.disk.setFaults(EXTRA), REFUSAL);
});

test('options: drawMachine refuses an invalid value, and can be passed to map', async (t) => {
  for (const options of [{ format: 'png' }, { view: 'side' }, { name: 7 }]) {
    await t.rejects(drawMachine(machine, options as object), { code: 'USAGE' });
  }
  t.match(await Promise.all([machine].map(drawMachine as never)), [/^<svg/]);
});
