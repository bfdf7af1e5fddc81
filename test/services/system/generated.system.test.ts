import { deepStrictEqual } from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import { test } from 'tap';
import * as oldest from 'xstate';
import { stream } from '../../../src/runtime/random/prng.js';
import { defineSystem, peer } from '../../../src/services/system/index.js';
import { encodeMessage, withRoute } from '../../../src/services/system/messaging/messages.js';
import { PreparedRun } from '../../../src/tools/sim/prepared-run.js';
import { storyScenario } from '../../../src/tools/system-sim/scenario.js';
import { SimulatedSystem } from '../../../src/tools/system-sim/simulated-system.js';
import { SystemRun } from '../../../src/tools/system-sim/system-run.js';
import { EVENTS, generateMachine, watchInterpreter } from './generated-machine.js';
import { message, TestHost } from './test-host.js';

/** The name is a variable, because TypeScript cannot compare the types of two copies of XState. */
const NEWEST = 'xstate-newest';
const newest: typeof oldest = await import(NEWEST);

const SEEDS = Number(process.env['SEEDS'] ?? 60);
const STEPS = 30;
/** The timers of some machines multiply in each step. */
const TIMERS_MAX = 100;

/** Runs the machine under `createActor`, with a manual clock. */
function startReference(x: typeof oldest, seed: number) {
  const seen = { sent: [] as unknown[], emitted: [] as unknown[], actions: [] as string[] };
  const promises = new Map<unknown, ((value: unknown) => void)[]>();
  const promise = x.fromPromise(({ input, signal }) => {
    signal.addEventListener('abort', () => promises.delete(input));
    return new Promise((...settlers) => void promises.set(input, settlers));
  });
  const other = { _send: (event: unknown) => seen.sent.push(event) };
  const act = (text: string) => seen.actions.push(text);
  const timers = new Set<{ fire(): void; micros: number; at: number }>();
  const clock = {
    now: 0,
    setTimeout(fire: () => void, ms: number) {
      const timer = { fire, micros: ms * 1000, at: clock.now + ms * 1000 };
      timers.add(timer);
      return timer;
    },
    clearTimeout: (timer: never) => timers.delete(timer),
  };
  const machine = generateMachine(x, stream(seed, 'machine'), { other, promise, act });
  const actor = x.createActor(machine, { clock });
  actor.on('*', (event) => seen.emitted.push(event));
  return { actor: actor.start(), seen, promises, timers, clock };
}

function essenceOf({ value, context, status, output, tags }: oldest.AnyMachineSnapshot) {
  return { value, context, status, output, tags };
}

/** Counts the steps that were compared, and the events of them that took the fast path. */
interface Counts {
  steps: number;
  events: number;
  keepingState: number;
  changingState: number;
}

type Place = 'an actor' | 'a member';

/** Returns a function that starts an incarnation, and one that reads its latest snapshot. */
function hostIn(place: Place, spec: { machine: oldest.AnyStateMachine; persist: boolean }) {
  let latest: unknown;
  let startMs = 0;
  const options = {
    isFamily: place === 'a member',
    observe: (...step: unknown[]) => (latest = step[3]),
  };
  return {
    start: (records: Uint8Array[] = []) => new TestHost(spec, records, options).settle(),
    /** The wall clock continues. The first timer finds the member, which stays idle until then. */
    restartFamily(host: TestHost): TestHost {
      startMs += host.now / 1000;
      const next = new TestHost(spec, host.records, { ...options, startMs }).settle();
      next.now = 1;
      return next.turn();
    },
    read: (host: TestHost) => (options.isFamily ? latest : host.snapshot) as typeof host.snapshot,
    message(event: oldest.AnyEventObject) {
      const payload = withRoute(encodeMessage('event', event), { from: 'other', to: 'me#a' });
      return message(event, options.isFamily ? { payload } : {});
    },
  };
}

async function compare(seed: number, place: Place, persist: boolean, counts: Counts) {
  const x = seed % 2 ? oldest : newest;
  const { actor, seen, promises, timers, clock } = startReference(x, seed);
  const actions: string[] = [];
  const promise = x.fromPromise(async () => {});
  const around = { other: peer('other'), promise, act: (text: string) => actions.push(text) };
  const spec = { machine: generateMachine(x, stream(seed, 'machine'), around), persist };
  const random = stream(seed, 'steps');
  const isActive = () => actor.getSnapshot().status === 'active';
  const fireDue = () => {
    for (const it of timers) if (it.at === clock.now && isActive() && timers.delete(it)) it.fire();
  };
  const interpreted = watchInterpreter(spec.machine);
  const hosts = hostIn(place, spec);
  let host = hosts.start();
  if (place === 'a member') {
    actor.send({ type: 'create' });
    host.receive(hosts.message({ type: 'create' }));
  }
  for (let step = 0; ; step++) {
    const { sent, emitted } = host.sync();
    const snapshot = hosts.read(host);
    deepStrictEqual(essenceOf(snapshot), essenceOf(actor.getSnapshot()));
    deepStrictEqual({ sent, emitted, actions }, seen);
    if (step === STEPS || timers.size > TIMERS_MAX || !isActive()) return;
    counts.steps++;
    deepStrictEqual([...host.promises.keys()], [...promises.keys()]);
    const deadlines = [...timers].map(({ at }) => at);
    // A partition sets one timer for all of its members.
    if (place === 'a member') deadlines.sort((a, b) => a - b).splice(1);
    deepStrictEqual([...host.timers.values()], deadlines);
    const choice = random.pick(['event', 'event', 'timer', 'promise', 'restart']);
    if (choice === 'timer' && timers.size > 0) {
      clock.now = Math.min(...host.timers.values());
      fireDue();
      host.now = clock.now;
      host.turn();
    } else if (choice === 'promise' && promises.size > 0) {
      const input = random.pick([...promises.keys()]);
      const fails = random.below(2);
      promises.get(input)?.[fails]?.(step);
      host.promises.get(input)?.(fails ? { error: step } : { output: step });
      for (const running of [promises, host.promises]) running.delete(input);
      host.turn();
      await null;
    } else if (choice === 'restart' && persist) {
      const isMember = place === 'a member';
      host = isMember ? hosts.restartFamily(host) : hosts.start(host.records);
      // A restart reads a copy of the constant from the disk.
      const { context } = actor.getSnapshot();
      context.mode = structuredClone(context.mode);
      Object.assign(seen, { sent: [], emitted: [] });
      // An actor restarts with the wall clock set back, so its timers get their whole delay.
      for (const timer of timers) timer.at = isMember ? timer.at - clock.now : timer.micros;
      clock.now = host.now;
      fireDue();
    } else {
      const event = { type: random.pick(EVENTS) };
      actor.send(event);
      interpreted.length = 0;
      const { value } = hosts.read(host.receive(hosts.message(event)));
      const isSame = isDeepStrictEqual(snapshot.value, value);
      counts.events++;
      if (interpreted.length === 0) counts[isSame ? 'keepingState' : 'changingState']++;
    }
  }
}

const CASES: [Place, persist: boolean][] = [
  ['an actor', false],
  ['an actor', true],
  ['a member', false],
  ['a member', true],
];
for (const [place, persist] of CASES) {
  const restarts = persist ? ', also across restarts' : '';
  test(`generated machines: ${place} behaves as under createActor${restarts}`, async (t) => {
    const counts = { steps: 0, events: 0, keepingState: 0, changingState: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      await compare(seed, place, persist, counts).catch((error) => {
        throw new Error(`seed ${seed}: ${error.stack}`);
      });
    }
    t.comment(JSON.stringify(counts));
    t.ok(counts.steps > (SEEDS * STEPS) / 2, 'most machines stay active');
    t.ok(counts.keepingState > counts.events / 4, 'the fast path often keeps the state');
    t.ok(counts.changingState > counts.events / 20, 'the fast path often changes the state');
  });
}

/** The simulator orders the messages, timers and results, and the reference gets the same ones. */
function compareSimulated(seed: number): number {
  const x = seed % 2 ? oldest : newest;
  const { actor, seen } = startReference(x, seed);
  const actions: string[] = [];
  const promise = x.fromPromise(async () => {});
  const around = { other: peer('other'), promise, act: (text: string) => actions.push(text) };
  const machine = generateMachine(x, stream(seed, 'machine'), around);
  const random = stream(seed, 'steps');
  const send = oldest.sendTo(peer('me'), () => ({ type: random.pick(EVENTS) }));
  const sending = { after: { 7: { target: 'sending', reenter: true, actions: send } } };
  const other = oldest.createMachine({ initial: 'sending', states: { sending } } as never);
  const stubs = { promise: () => 'result' };
  const system = defineSystem({ actors: { me: { machine }, other: { machine: other } }, stubs });
  const steps: { event: unknown; after: unknown; before: unknown; actions: string[] }[] = [];
  const scenario = storyScenario(system, ({ sim }) => {
    const simulated = new SimulatedSystem(new SystemRun(sim, system, {}), {
      onStep: (name, step) => name === 'me' && steps.push({ ...step, actions: [...actions] }),
      onInvoke: (_name, _what, proceed) => proceed(),
    });
    return { simulated, isDone: () => steps.length > STEPS || sim.now > 500_000 };
  });
  const run = new PreparedRun({ scenario, seed, recorder: undefined, isOpen: false });
  deepStrictEqual(run.runToViolation(), undefined);
  for (const { before, event, after, actions } of steps) {
    if (before !== undefined) actor.send(event as never);
    deepStrictEqual(essenceOf(after as never), essenceOf(actor.getSnapshot()));
    deepStrictEqual(actions, seen.actions);
  }
  return steps.length;
}

test('generated machines: a simulated actor behaves as under createActor', async (t) => {
  let steps = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    t.doesNotThrow(() => (steps += compareSimulated(seed)), `seed ${seed}`);
  }
  t.ok(steps > (SEEDS * STEPS) / 2, 'most machines stay active');
});
