// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/**
 * Compares generated trees in the real actor loop with `createActor`: the order of all plain
 * actions, every snapshot, the identity of references, and the pending timers and jobs.
 */
import { deepStrictEqual } from 'node:assert';
import { setImmediate } from 'node:timers/promises';
import { test } from 'tap';
import * as xstate from 'xstate';
import { stream } from '../../../src/runtime/random/prng.js';
import { decodeRecord } from '../../../src/services/system/storage/records.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';
import { startInvoke } from '../../../src/services/system/threads/thread-invokes.js';
import { generateTree, TREE_EVENTS } from './generated-tree.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const SEEDS = Number(process.env['SEEDS'] ?? 24);
const STEPS = 20;
const RUNNING = 1;
const STOPPED = 2;

/** One run of a promise, a callback or an observable. */
interface Job {
  readonly input: string;
  readonly received: string[];
  isOver: boolean;
  /** Each way in which the job can affect its parent. */
  readonly moves: (() => void)[];
}

/** A generated tree, and the outside world with which it interacts. */
class World {
  readonly trace: string[] = [];
  readonly machine: any;
  jobs: Job[] = [];
  /** Makes the next step fail at its end, after all children have taken their steps. */
  isFailing = false;

  constructor(seed: number) {
    const random = stream(seed, 'tree');
    const jobs = { promise: this.#promise(), callback: this.#callback(), stream: this.#stream() };
    const note = (line: string) => this.trace.push(line);
    const depth = seed % 4 === 0 ? 0 : 2;
    this.machine = generateTree({ random: (count) => random.below(count), jobs, note, depth });
  }

  /** The running jobs. Those with the same input are in the order of their starts. */
  get running(): Job[] {
    const running = this.jobs.filter((job) => !job.isOver);
    return running.sort((a, b) => a.input.localeCompare(b.input));
  }

  /** Only running jobs count, because a system never runs a job that one step starts and stops. */
  takeReceived(): string[][] {
    return this.running.map(({ received }) => received.splice(0));
  }

  #add(
    { input, received = [] }: any,
    ends: (() => void)[],
    sends: (() => void)[] = [],
  ): () => void {
    const end = (): void => {
      job.isOver = true;
    };
    const moves = [...sends, ...ends.map((move) => () => [end(), move()])];
    const job: Job = { input, received, isOver: false, moves };
    this.jobs.push(job);
    return end;
  }

  #promise() {
    return x.fromPromise((args: any) => {
      const { promise, resolve, reject } = Promise.withResolvers();
      const ends = [() => resolve(1), () => resolve(2), () => reject(new Error('no'))];
      args.signal.addEventListener('abort', this.#add(args, ends));
      return promise;
    });
  }

  #callback() {
    return x.fromCallback((args: any) => {
      const received: string[] = [];
      args.receive(({ type }: any) => received.push(type));
      const sends = TREE_EVENTS.map((type) => () => args.sendBack({ type }));
      return this.#add({ ...args, received }, [], sends);
    });
  }

  #stream() {
    return x.fromEventObservable((args: any) => ({
      subscribe: ({ next, error, complete }: any) => {
        const sends = TREE_EVENTS.map((type) => () => next({ type }));
        return { unsubscribe: this.#add(args, [complete, () => error(new Error('no'))], sends) };
      },
    }));
  }
}

/** Runs a tree under `createActor`, with a manual clock and the two deliberate differences. */
function startReference({ machine }: World) {
  const timers = new Set<{ fire(): void; ms: number; ends: any[] }>();
  let ends: any[] = [];
  const setTimeout = (fire: () => void, ms: number) => {
    const timer = { fire, ms, ends };
    timers.add(timer);
    return timer;
  };
  const clock = { setTimeout, clearTimeout: (timer: never) => timers.delete(timer) };
  const actors: any[] = [];
  const inspect = (it: any) => it.type === '@xstate.actor' && actors.push(it.actorRef);
  const actor = x.createActor(machine, { clock, inspect });
  const { scheduler } = actor.system;
  const { schedule, cancelAll } = scheduler;
  scheduler.schedule = (source: any, target: any, ...rest: unknown[]) => {
    ends = [source, target];
    schedule(source, target, ...rest);
  };
  // An actor that ends stops all its children, including those that XState would leak.
  const stopChildrenOf = (parent: any): void => {
    for (const child of actors.filter((it) => it._parent === parent)) {
      const hasStarted = child._processingStatus === RUNNING;
      child._stop();
      actor.system._unregister(child);
      if (!hasStarted) stopChildrenOf(child);
    }
  };
  scheduler.cancelAll = (ended: any) => {
    cancelAll(ended);
    ended._processingStatus = STOPPED;
    actor.system._unregister(ended);
    stopChildrenOf(ended);
  };
  actor.subscribe({ error() {} });
  actor.start();
  /** A timer ends with its sender or its receiver. */
  const pendingTimers = () => {
    const isLive = (it: any) => it._processingStatus === RUNNING;
    return [...timers].filter((timer) => timer.ends.every(isLive));
  };
  return { actor, timers, pendingTimers };
}

function startOurs(world: World, persist: boolean, records: Uint8Array[] = []): TestHost {
  const { machine } = world;
  const host = new TestHost({ machine, persist, keepDeadlines: false }, records, {
    invoke: (_, invoke, listener) => startInvoke(machine, invoke, listener, { report() {} }),
    run: (_, step) => {
      const result = step();
      if (world.isFailing) throw new Error('the step fails');
      return result;
    },
  });
  return host.settle();
}

/** The state of a tree. The root's own invokes of jobs have no readable snapshot in a system. */
function dump(snapshot: any, isRoot = false): unknown {
  const { status, value } = snapshot;
  if (value === undefined) return [status, { ...snapshot }.context];
  const invokes = isRoot ? [...snapshot.machine.idMap.values()].flatMap((it) => it.invoke) : [];
  const isJob = (id: string) => invokes.some((it) => it.id === id && it.src.length > 3);
  const children = Object.entries<any>(snapshot.children).flatMap(([id, it]) =>
    isJob(id) ? [] : it,
  );
  const refs = snapshot.context.refs.map((it: any) => [
    children.indexOf(it),
    dump(it.getSnapshot()),
  ]);
  const dumps = children.map((it) => dump(it.getSnapshot()));
  return [status, value, snapshot.context.steps, snapshot.output, refs, dumps];
}

type Mode =
  'without persist' | 'with a restart at every point' | 'with a failed step at every point';

/** Returns the number of actions that children have run. */
async function compare(seed: number, mode: Mode): Promise<number> {
  const theirs = new World(seed);
  const ours = new World(seed);
  const random = stream(seed, 'inputs');
  const { actor, timers, pendingTimers } = startReference(theirs);
  if (actor.getSnapshot().status === 'error') return 0;
  const persist = mode !== 'without persist';
  let host = startOurs(ours, persist);
  let childActions = 0;
  for (let step = 0; step < STEPS; step++) {
    deepStrictEqual(host.exceptions, []);
    childActions += theirs.trace.filter((line) => !line.startsWith('m.')).length;
    deepStrictEqual(ours.trace.splice(0), theirs.trace.splice(0));
    deepStrictEqual(ours.takeReceived(), theirs.takeReceived());
    if (mode === 'with a restart at every point') {
      ours.jobs = [];
      host = startOurs(ours, persist, host.records);
    } else if (mode === 'with a failed step at every point') failStep(ours, host, step);
    const expected = dump(actor.getSnapshot(), true);
    deepStrictEqual(dump(host.snapshot, true), expected);
    if (persist) {
      const record = liveRows('me', host.records).get('me') as Uint8Array;
      deepStrictEqual(dump(decodeRecord(record, ours.machine).snapshot, true), expected);
    }
    const [ourJobs, theirJobs] = [ours, theirs].map((it) => it.running.map(({ input }) => input));
    deepStrictEqual(ourJobs, theirJobs);
    const delays = pendingTimers().map(({ ms }) => ms * 1000);
    deepStrictEqual([...host.timers.values()], delays);
    if (actor.getSnapshot().status === 'done') break;
    const kind = random.below(3);
    let ourMove: () => unknown;
    if (kind === 0 && delays.length > 0) {
      const at = random.below(delays.length);
      const timer = pendingTimers()[at] as any;
      timers.delete(timer);
      timer.fire();
      ourMove = () => host.receive({ type: 'timer', timer: [...host.timers.keys()][at] as string });
    } else if (kind === 1 && theirs.running.length > 0) {
      const at = random.below(theirs.running.length);
      const move = random.below(theirs.running[at]?.moves.length as number);
      theirs.running[at]?.moves[move]?.();
      ourMove = () => ours.running[at]?.moves[move]?.();
    } else {
      const event = { type: TREE_EVENTS[random.below(TREE_EVENTS.length)] as string };
      actor.send(event);
      ourMove = () => host.turn(event);
    }
    await setImmediate();
    // A system undoes such a step, or restarts the actor. Other tests cover that.
    if (actor.getSnapshot().status === 'error') break;
    ourMove();
    await setImmediate();
    host.settle();
  }
  return childActions;
}

function failStep(world: World, host: TestHost, step: number): void {
  if (host.snapshot.status !== 'active') return;
  world.isFailing = true;
  host.turn({ type: TREE_EVENTS[step % TREE_EVENTS.length] as string }).settle();
  world.isFailing = false;
  world.trace.length = 0;
  deepStrictEqual(host.exceptions.splice(0).length, 1);
}

const MODES: Mode[] = [
  'without persist',
  'with a restart at every point',
  'with a failed step at every point',
];
for (const mode of MODES) {
  test(`children: generated trees behave as under createActor, ${mode}`, async (t) => {
    // XState's development build warns of each event to a stopped actor.
    t.capture(console, 'warn');
    let childActions = 0;
    for (let seed = 1; seed <= SEEDS; seed++) {
      try {
        childActions += await compare(seed, mode);
      } catch (error) {
        t.fail(`seed ${seed}: ${(error as Error).stack?.slice(0, 1500)}`);
      }
    }
    t.ok(childActions > 20 * SEEDS, `children have run ${childActions} actions`);
  });
}
