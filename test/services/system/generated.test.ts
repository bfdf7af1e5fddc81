import { deepStrictEqual } from 'node:assert';
import { isDeepStrictEqual } from 'node:util';
import { test } from 'tap';
import * as oldest from 'xstate';
import { stream } from '../../../src/runtime/random/prng.js';
import { peer } from '../../../src/services/system/index.js';
import { EVENTS, generateMachine, watchInterpreter } from './generated-machine.js';
import { TestHost } from './test-host.js';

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

async function compare(seed: number, persist: boolean, counts: Counts): Promise<void> {
  const x = seed % 2 ? oldest : newest;
  const { actor, seen, promises, timers, clock } = startReference(x, seed);
  const actions: string[] = [];
  const promise = x.fromPromise(async () => {});
  const around = { other: peer('other'), promise, act: (text: string) => actions.push(text) };
  const spec = { machine: generateMachine(x, stream(seed, 'machine'), around), persist };
  const random = stream(seed, 'steps');
  const isActive = () => actor.getSnapshot().status === 'active';
  const interpreted = watchInterpreter(spec.machine);
  let host = new TestHost(spec);
  for (let step = 0; ; step++) {
    const { sent, emitted, snapshot } = host.sync();
    deepStrictEqual(essenceOf(snapshot), essenceOf(actor.getSnapshot()));
    deepStrictEqual({ sent, emitted, actions }, seen);
    if (step === STEPS || timers.size > TIMERS_MAX || !isActive()) return;
    counts.steps++;
    deepStrictEqual([...host.promises.keys()], [...promises.keys()]);
    deepStrictEqual(
      [...host.timers.values()],
      [...timers].map(({ at }) => at),
    );
    const choice = random.pick(['event', 'event', 'timer', 'promise', 'restart']);
    if (choice === 'timer' && timers.size > 0) {
      clock.now = Math.min(...host.timers.values());
      for (const it of timers)
        if (it.at === clock.now && isActive() && timers.delete(it)) it.fire();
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
      host = new TestHost(spec, host.records);
      Object.assign(seen, { sent: [], emitted: [] });
      clock.now = 0;
      for (const timer of timers) timer.at = timer.micros;
    } else {
      const event = { type: random.pick(EVENTS) };
      actor.send(event);
      interpreted.length = 0;
      const isSame = isDeepStrictEqual(snapshot.value, host.turn(event).snapshot.value);
      counts.events++;
      if (interpreted.length === 0) counts[isSame ? 'keepingState' : 'changingState']++;
    }
  }
}

for (const persist of [false, true]) {
  const restarts = persist ? ', also across restarts' : '';
  test(`system: generated machines behave as under createActor${restarts}`, async (t) => {
    const counts = { steps: 0, events: 0, keepingState: 0, changingState: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      await compare(seed, persist, counts).catch((error) => {
        throw new Error(`seed ${seed}: ${error.stack}`);
      });
    }
    t.comment(JSON.stringify(counts));
    t.ok(counts.steps > (SEEDS * STEPS) / 2, 'most machines stay active');
    t.ok(counts.keepingState > counts.events / 4, 'the fast path often keeps the state');
    t.ok(counts.changingState > counts.events / 20, 'the fast path often changes the state');
  });
}
