/**
 * Runs a generated system and a generated script under `startSystem`, `testSystem` and the
 * simulator. After each step, all three must show the same outcome and the same states.
 */
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { t as suite, type Test } from 'tap';
import type { AnyMachineSnapshot } from 'xstate';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';
import {
  defineSystem,
  keyOf,
  type RunningSystem,
  type SystemDefinition,
  startSystem,
} from '../../../src/services/system/index.js';
import { APPLICATION } from '../../../src/services/system/messaging/addresses.js';
import {
  decodeMessage,
  type SystemMessage,
} from '../../../src/services/system/messaging/messages.js';
import type { ThreadsOnly } from '../../../src/services/system/options.js';
import { Simulation } from '../../../src/tools/sim/simulation.js';
import { isIdle } from '../../../src/tools/system-sim/recovery.js';
import { SimulatedSystem } from '../../../src/tools/system-sim/simulated-system.js';
import { SystemRun } from '../../../src/tools/system-sim/system-run.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import {
  ACTORS,
  type Call,
  type Context,
  EXCEPTION,
  FAMILIES,
  generateScript,
  generateSystem,
  KEYS,
  nameOf,
  type ScriptStep,
} from '../../fixtures/generated-system.js';
import { HAS_REPEATS, scaledTest, seedsFrom } from '../../repeats.js';
import { rotation } from '../../rotation.js';
import { until } from '../../until.js';

suite.setTimeout(300_000);

const GENERATOR = new URL('../../fixtures/generated-system.js', import.meta.url);
const ADDRESSES = [...ACTORS, ...FAMILIES.flatMap((name) => KEYS.map((key) => `${name}#${key}`))];
const FOREVER = { timeoutMs: Infinity };

type System = Omit<RunningSystem, ThreadsOnly>;

/** The results of one step. A field is absent if the interface does not show it. */
interface Observation {
  /** `done`, the reply of an `ask` as JSON, or the code of a rejection. */
  readonly outcome?: string;
  /** The states of the actors and members that are up, by address. */
  readonly states: Readonly<Record<string, unknown>>;
  readonly deadLetters?: Readonly<Record<string, number>>;
}

function stateOf({ value, status, context }: AnyMachineSnapshot): unknown {
  const { callers, peers } = context as Context;
  // Each `ask` has a sender of its own, whose exact address is unspecified.
  const kinds = callers.map((address) => (address === APPLICATION ? address : 'one call'));
  return structuredClone({ value, status, ...context, callers: kinds, peers: peers.toSorted() });
}

function referenceOf({ actors, families }: System, address: string) {
  return actors[address] ?? families[nameOf(address)]?.get(keyOf(address));
}

async function outcomeOf(system: System, step: ScriptStep): Promise<string> {
  try {
    const result = await ('name' in step
      ? system[step.method](step.name)
      : referenceOf(system, step.address)?.[step.method](step.event, {
          ...step.options,
          ...FOREVER,
        }));
    return JSON.stringify(result) ?? 'done';
  } catch (error) {
    const { code, cause } = error as ConclaveError;
    if (code === 'APP' && Object(cause).message !== EXCEPTION) throw error;
    return code;
  }
}

function runningOf(system: System) {
  const { actors, families } = system.health();
  return Object.entries({ ...actors, ...families }).filter(([, it]) => it.status !== 'stopped');
}

async function observe(system: System): Promise<Observation> {
  const running = new Map(runningOf(system));
  const reads = ADDRESSES.filter((it) => running.has(nameOf(it))).map(async (address) => {
    const snapshot = await referenceOf(system, address)?.getSnapshot(FOREVER);
    return snapshot === undefined ? [] : [[address, stateOf(snapshot)] as const];
  });
  return {
    states: Object.fromEntries((await Promise.all(reads)).flat()),
    deadLetters: Object.fromEntries([...running].map(([name, it]) => [name, it.deadLetters])),
  };
}

async function* onThreads(module: string, script: readonly ScriptStep[]) {
  await using system = await startSystem({
    module,
    dataDir: join(dirname(module), 'data'),
    fsync: false,
    shareThreads: true,
    threads: 1,
    onEvent: () => {},
  });
  const hasNoMessage = (): boolean => runningOf(system).every(([, it]) => it.waiting === 0);
  for (const step of script) {
    const outcome = await outcomeOf(system, step);
    // `health` reads one actor after another, so a single call can miss a message that moves.
    await until(() => ADDRESSES.every(hasNoMessage));
    yield { outcome, ...(await observe(system)) };
  }
}

async function underTestSystem(definition: SystemDefinition, script: readonly ScriptStep[]) {
  const system = testSystem(definition);
  const observations: Observation[] = [];
  for (const step of script) {
    const outcome = await outcomeOf(system, step);
    // If the step of a message throws, the call rejects with that exception instead of its outcome.
    observations.push({ ...(outcome !== 'APP' && { outcome }), ...(await observe(system)) });
  }
  await system.close().catch((error) => {
    if (error.cause?.message !== EXCEPTION) throw error;
  });
  return observations;
}

function outcomeOfAnswer({ kind, event }: SystemMessage): string {
  if (kind === 'refused') return event['error'].code;
  if (kind === 'finished') return 'FINISHED';
  return kind === 'handled' ? 'done' : JSON.stringify(event);
}

function inSimulator(definition: SystemDefinition, script: readonly ScriptStep[], seed: number) {
  const sim = new Simulation({ seed });
  let snapshots: [address: string, snapshot: AnyMachineSnapshot][] = [];
  // The states are those that a user's checks see.
  const system = defineSystem({
    ...definition,
    eventually: (actors, { families }) => {
      snapshots = Object.entries(actors);
      for (const [name, members] of Object.entries(families)) {
        for (const [key, snapshot] of members) snapshots.push([`${name}#${key}`, snapshot]);
      }
      return true;
    },
  });
  const run = new SystemRun(sim, system, {});
  // An exception ends a checked run. This one continues, like that of a module before a deploy.
  run.isChecked = false;
  const { application, checks } = new SimulatedSystem(run);
  const answers: SystemMessage[] = [];
  sim.watchSends(({ to, payload }) => {
    if (to === APPLICATION) answers.push(decodeMessage(payload) as SystemMessage);
  });
  const settle = (): boolean => sim.runUntil(() => isIdle(sim), Infinity);
  // Requests have no idempotency keys, so the script skips each repeat of a call that succeeded.
  const succeeded = new Map<string, string>();
  const request = ({ method, address, event, options }: Call): string => {
    const { create = true, idempotencyKey = '' } = options;
    const earlier = succeeded.get(idempotencyKey);
    if (earlier !== undefined) return earlier;
    application.request({ address, event, as: method, mayCreate: create });
    settle();
    const [answer] = answers.splice(0);
    if (answer === undefined) return 'TIMEOUT';
    const outcome = outcomeOfAnswer(answer);
    const isRejected = answer.kind === 'refused' || answer.kind === 'finished';
    if (idempotencyKey !== '' && !isRejected) succeeded.set(idempotencyKey, outcome);
    return outcome;
  };
  settle();
  return script.map((step): Observation => {
    if ('name' in step) sim[step.method](step.name);
    const outcome = 'name' in step ? 'done' : request(step);
    settle();
    checks.problemOf('eventually');
    const up = snapshots.filter(([address]) => sim.actor(nameOf(address)).isAlive);
    return { outcome, states: Object.fromEntries(up.map(([name, it]) => [name, stateOf(it)])) };
  });
}

/** Reports the first step at which another host differs from `startSystem`. */
async function compareHosts(t: Test, seed: number, outcomes: Set<string>): Promise<void> {
  const definition = generateSystem(seed);
  const script = generateScript(seed, definition);
  const others = {
    testSystem: await underTestSystem(definition, script),
    'the simulator': inSimulator(definition, script, seed),
  };
  // This process caches each module by its path, so every system needs a file name of its own.
  const file = `system-${seed}.mjs`;
  const directory = t.testdir({
    [file]: `import { generateSystem } from ${JSON.stringify(GENERATOR)};
      export default generateSystem(${seed});`,
  });
  let at = 0;
  for await (const real of onThreads(join(directory, file), script)) {
    for (const [host, observations] of Object.entries(others)) {
      const observed = { ...real, ...observations[at] };
      if (isDeepStrictEqual(observed, real)) continue;
      const step = JSON.stringify(script[at]);
      t.strictSame(observed, real, `seed ${seed}: ${host} differs at step ${at}, ${step}`);
      return;
    }
    outcomes.add(real.outcome.startsWith('{') ? 'reply' : real.outcome);
    at++;
  }
  t.equal(at, script.length, `seed ${seed}`);
}

scaledTest('generated systems: startSystem, testSystem and the simulator agree', async (t) => {
  // `testSystem` prints each dead letter.
  t.capture(console, 'error');
  const outcomes = new Set<string>();
  const isInTurn = HAS_REPEATS ? rotation(suite, 4) : () => true;
  for (const seed of seedsFrom(1, { system: 4, extended: 90 }).filter(isInTurn)) {
    await compareHosts(t, seed, outcomes);
  }
  // The system suite checks the generator, because its seeds do not change with the commit.
  if (HAS_REPEATS) return;
  t.same([...outcomes].sort(), ['FINISHED', 'NOT_FOUND', 'STEP_FAILED', 'done', 'reply']);
});
