/** `conclave sim NEW --from OLD`, on the edits that `deploys.system.test.ts` makes on threads. */
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { runSeed } from '../../../src/tools/cli/run-seed.js';
import { SeedTotals } from '../../../src/tools/cli/seed-runs.js';
import { searchOf, summaryOf } from '../../../src/tools/cli/sim-system.js';
import { deployScenario } from '../../../src/tools/system-sim/deploy-scenario.js';
import { firstOrRest, repeatTest, scaledTest, test } from '../../repeats.js';
import { bookingModule, EDITS, NEW_FIELD } from '../../services/system/booking.js';
import { conclaveHere } from '../cli/in-process.js';
import { projectWith } from '../cli/user-project.js';
import { TASK } from './runs.js';
import { systemIn } from './system-module.js';

file.setTimeout(300_000);

const IMPORTS = `import { defineSystem, peer } from 'conclave/system';
import { assign, createMachine, fromPromise, sendTo } from 'xstate';`;

/** Returns a function that runs the search with further arguments. */
function deployOf(t: Test, from: string, to: string) {
  const folder = projectWith(t, { 'old.mjs': IMPORTS + from, 'new.mjs': IMPORTS + to });
  const words = ['sim', join(folder, 'new.mjs'), '--from', join(folder, 'old.mjs')];
  return (...more: string[]) => conclaveHere([...words, ...more]);
}

async function reportOf(t: Test, from: string, to: string) {
  const { code, stdout } = await deployOf(t, from, to)('--seeds', '1..100', '--json');
  return { code, ...JSON.parse(stdout) };
}

/** Runs the same seeds in this thread until one fails, and does not shrink the failure. */
async function search(t: Test, from: string, to: string) {
  const load = (source: string) => systemIn(t, { 'a.mjs': IMPORTS + source });
  const system = await load(to);
  const scenario = deployScenario(system, await load(from));
  const totals = new SeedTotals();
  for (let seed = 1; seed <= 100; seed++) {
    const { result } = runSeed({ ...TASK, seed }, scenario);
    if (result.failure !== undefined) return { passes: false, failure: result.failure };
    totals.add(result);
  }
  return { passes: true, ...summaryOf(searchOf(system), totals.counters(), { hasFailed: false }) };
}

for (const edit of firstOrRest(EDITS.filter((it) => it.forward))) {
  scaledTest(
    `sim --from: it predicts the refusals if you ${edit.name}, and accepts the remedies`,
    async (t) => {
      const { forward, back } = edit;
      const first = bookingModule();
      const migrating = bookingModule(edit, forward?.remedy);
      const refused = await reportOf(t, first, bookingModule(edit));
      t.match(refused, { code: 1, failures: [{ invariant: 'deploy', detail: forward?.error }] });
      t.ok(refused.shrunk.operations <= 1, 'one request is enough');
      t.match(await search(t, first, migrating), { passes: true });
      if (back === undefined) return;
      t.match(await search(t, migrating, first), { failure: { detail: back.error } });
      t.match(await search(t, migrating, bookingModule(undefined, back.remedy)), { passes: true });
    },
  );
}

test('sim --from: the edits that start anyway pass, and it lists the stored states', async (t) => {
  const replacements = {
    600000: '900000',
    'euros: 5': 'cents: 500',
    'states: {': 'states: { x: {},',
  };
  const edited = bookingModule({ name: 'several edits', replacements });
  const { code, deploys } = await reportOf(t, edited, bookingModule());
  const states = ['open', 'waitlisted', 'held', 'paying', 'booked', 'cancelled'];
  t.same([code, deploys.count, deploys.neverFrom], [0, 100, ['x (booking)']]);
  t.same(deploys.from.toSorted(), states.map((it) => `${it} (booking)`).toSorted());
});

test('sim --from: it finds the NaN of a new field without a value, and replays it', async (t) => {
  const fixed = bookingModule(NEW_FIELD);
  const run = deployOf(t, bookingModule(), fixed.replace(', attempts: 0', ''));
  const { code, stdout } = await run();
  const story = /\n\n(.*the new module is deployed.*attempts.*NaN.*)\n\nReplay/s.exec(stdout)?.[1];
  t.match([code, story], [1, String]);
  const replay = `${/^Replay: .* --from .*? (--seed .*)/m.exec(stdout)?.[1]}`.split(' ');
  t.match(await run(...replay), { code: 1, stdout: story });
  t.match(await search(t, bookingModule(), fixed), { passes: true, warnings: [] });
});

const paying = (read: string) => `
const onDone = { target: 'paid', actions: assign({ id: ({ event }) => ${read} }) };
const machine = createMachine({ id: 'order', initial: 'paying', states: {
  paying: { invoke: { id: 'charge', src: fromPromise(async () => {}), onDone } }, paid: {},
} });
export default defineSystem({
  actors: { order: { machine, persist: true } },
  stubs: { charge: ({ memory }) => ({ id: (memory.charges = (memory.charges ?? 0) + 1) }) },
  faults: { crash: false },
  sometimes: { 'the first charge counts': ({ order }) => order.context.id === 1 },
  eventually: ({ order }) => order.matches('paid'),
});`;

test('sim --from: the fixed module continues with the outcome whose step threw', async (t) => {
  const result = await search(t, paying('event.output.body.id'), paying('event.output.id'));
  t.match(result, { passes: true, warnings: [] });
  const dropped = paying('0').replace("id: 'charge'", "id: 'pay'").replace('{ charge:', '{ pay:');
  const migrate = 'migrate: ({ value, context }) => ({ value, context, inputs: { pay: null } })';
  const migrating = dropped.replace('persist: true', `persist: true, ${migrate}`);
  const failure = { invariant: 'deploy', detail: /'charge' has an outcome/ };
  t.match(await search(t, paying('event.output.body.id'), migrating), { failure });
});

/** The sender sends ten numbers, each under the field name of its version. */
const pipeline = (field: string, more: string) => `
const source = createMachine({
  context: { n: 0 }, initial: 'on',
  states: { off: {}, on: { after: { 2: [{ guard: ({ context }) => context.n === 10, target: 'off' }, {
    target: 'on', reenter: true,
    actions: [assign({ n: ({ context }) => context.n + 1 }), sendTo(peer('sink'), { type: 'add', ${field}: 1 })],
  }] } } },
});
const sink = createMachine({
  context: { sum: 0 },
  on: { add: { actions: assign({ sum: ({ context, event }) => context.sum + event.${field} }) } },
});
const NONE = { loss: false, duplicate: false, reorder: false, delay: false, crash: false };
const actors = { source: { machine: source, persist: true }, sink: { machine: sink, persist: true } };
export default defineSystem({ actors, faults: NONE, ${more} });`;
const ALL_ARRIVE = 'eventually: ({ sink }) => sink.context.sum === 10';

test('sim --from: messages in flight reach the new code, unless faults may lose them', async (t) => {
  const first = pipeline('euros', '');
  t.match(await search(t, first, pipeline('euros', ALL_ARRIVE)), {
    passes: true,
    deploys: { count: 100 },
  });
  const invariant = "invariant: ({ sink }) => sink.context.sum >= 0 || 'an old message'";
  t.match(await search(t, first, pipeline('cents', invariant)), {
    failure: { detail: /an old message/ },
  });
  const lossy = pipeline('euros', `${ALL_ARRIVE}, lossy: true, faults: { ...NONE, loss: true }`);
  t.match(await search(t, first, lossy), { failure: { invariant: 'eventually' } });
});

repeatTest(
  "sim --from: the memory continues, and the old module's failures do not count",
  async (t) => {
    const first = pipeline(
      'euros',
      'memory: () => ({ old: 0 }), invariant: (_, { memory }) => { memory.old++; return false; }',
    );
    const second = pipeline(
      'euros',
      `memory: () => ({ old: 0, added: 1 }),
     invariant: (_, { memory }) => memory.old > 0 && memory.added === 1`,
    );
    t.match(await search(t, first, second), { passes: true });
  },
);

test('sim --from: a named actor migrates once, whatever crashes, and no stored actor may go', async (t) => {
  const wallet = (version: string, name: string, more = '', check = 'true') => `
    const machine = createMachine({ version: '${version}', context: { n: 1 }, on: { poke: {} } });
    export default defineSystem({
      actors: { wallet: { machine, persist: true, ${more} }, ${name}: { machine, persist: ${name !== 'volatile'} } },
      requests: { wallet: ['poke'], ${name}: ['poke'] },
      invariant: ({ wallet }) => ${check},
    });`;
  const migrate = 'migrate: ({ value, context }) => ({ value, context: { n: 100 * context.n } })';
  const second = wallet('2', 'added', migrate, 'wallet.context.n === 100');
  t.match(await search(t, wallet('1', 'volatile'), second), { passes: true, warnings: [] });
  t.match(await search(t, wallet('1', 'removed'), second), {
    failure: { invariant: 'deploy', detail: /'removed': the module has no such persistent actor/ },
  });
  t.match(await search(t, second, wallet('1', 'added')), { failure: { detail: /version '2'/ } });
});

test("sim --from: the story shows a member's migration, and ends with its result", async (t) => {
  const wallets = (version: string, more = '') => `
    const machine = createMachine({ version: '${version}', context: { n: 1 }, on: { poke: {} } });
    export default defineSystem({
      families: { wallet: { machine, persist: true, ${more} } },
      requests: { wallet: { keys: ['ann'], events: ['poke'] } },
      invariant: (_, { families }) => [...families.wallet.values()].every((it) => it.context.n > 0),
    });`;
  const migrate = 'migrate: ({ value, context }) => ({ value, context: { n: -context.n } })';
  const { stdout } = await deployOf(t, wallets('1'), wallets('2', migrate))();
  t.match(
    stdout,
    /wallet#ann is converted for the new module: .*n -1.*^wallet#ann ends with n -1/ms,
  );
});

test('sim --from: the story has the suggested migrate on one line', async (t) => {
  const wallet = (state: string) => `
    const machine = createMachine({ initial: '${state}', states: { ${state}: { on: { poke: {} } } } });
    export default defineSystem({
      actors: { wallet: { machine, persist: true } },
      requests: { wallet: ['poke'] },
    });`;
  const { stdout } = await deployOf(t, wallet('waitingForTheFirstDeposit'), wallet('open'))();
  t.match(stdout, /'machine':\n {2}migrate: \(.*'NEW_STATE' : value, context \}\)\n\nReplay: /);
});

test('sim --from: it refuses the options and the modules that do not fit', async (t) => {
  const run = deployOf(t, bookingModule(), bookingModule());
  t.match(await run('--exhaustive'), { code: 2, stderr: /--from runs only seeds/ });
  const machine = 'export default createMachine({});';
  t.match(await deployOf(t, machine, bookingModule())(), { code: 2, stderr: /two modules with/ });
});
