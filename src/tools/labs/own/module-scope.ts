/**
 * The globals and the XState that the files of a user's Raft see. They replace everything that
 * would differ between two runs of a seed, so that a failure always replays. They protect against
 * accidents, and are not a security boundary.
 */
import * as xstate from 'xstate';
import type { Host } from './interface.js';
import { brief } from './plain-data.js';

/** The server in which the files run. */
export interface ScopeOwner extends Pick<Host, 'setTimeout' | 'clearTimeout' | 'random'> {
  log(text: string): void;
  /** Fails the run and throws a `Misuse`. The run fails even if the user's code catches that. */
  refuse(problem: string): never;
  /** Fails the run with an exception that XState has caught. */
  fail(error: unknown): void;
  actorCreated(actor: xstate.AnyActorRef): void;
  inspect(event: xstate.InspectionEvent): void;
}

/** Compiled code calls this function with the number of each iteration of each loop. */
export const LOOP_GUARD = '__countIteration';
const ITERATIONS_MAX = 100_000;
const LOGGED_ITEMS = 20;

const TIMER = "which is a real timer. Use host.setTimeout and host.clearTimeout, or XState's after";
const CLOCK = 'which reads the real clock. Use host.now()';
export const NO_PROMISES =
  'which the simulator cannot schedule. Send a request and return; receive() gets the reply';

const REFUSED: Readonly<Record<string, string>> = {
  setTimeout: TIMER,
  setInterval: TIMER,
  setImmediate: TIMER,
  clearTimeout: TIMER,
  clearInterval: TIMER,
  requestAnimationFrame: TIMER,
  queueMicrotask: TIMER,
  Date: CLOCK,
  Temporal: CLOCK,
  performance: CLOCK,
  Promise: NO_PROMISES,
  crypto: 'which differs in each run. Use host.random()',
  fetch: 'which is the real network. Use host.send',
  Buffer: 'which the playground does not have. Messages and saved state are plain objects',
};

/** Returns a function that refuses to be called, as do all its methods. */
function refusing(owner: ScopeOwner, name: string, reason: string): unknown {
  const refuse = (): never => owner.refuse(`used ${name}, ${reason}`);
  return new Proxy(class {}, {
    apply: refuse,
    construct: refuse,
    // A library may test `instanceof Date` without ever reading the clock.
    get: (target, key) => {
      if (typeof key === 'symbol' || key in target) return Reflect.get(target, key);
      return refusing(owner, `${name}.${key}`, reason);
    },
  });
}

export function globalsFor(owner: ScopeOwner): Record<string, unknown> {
  const log = logger(owner);
  const assert = (isTrue: unknown, ...values: unknown[]): void => {
    if (!isTrue) log('Assertion failed', ...values);
  };
  let isStopped = false;
  const globals: Record<string, unknown> = {
    console: new Proxy({}, { get: (_, method) => (method === 'assert' ? assert : log) }),
    Math: Object.create(Math, { random: { value: owner.random } }),
    process: {
      env: { NODE_ENV: 'production' },
      stdout: { write: log },
      stderr: { write: log },
      hrtime: refusing(owner, 'process.hrtime', CLOCK),
      uptime: refusing(owner, 'process.uptime', CLOCK),
      nextTick: refusing(owner, 'process.nextTick', TIMER),
      exit: refusing(owner, 'process.exit', 'which would end all servers. Throw an error instead'),
    },
    __meta: { env: {} },
    [LOOP_GUARD]: (iteration: number): void => {
      if (iteration <= ITERATIONS_MAX && !isStopped) return;
      // An outer loop may catch the error, and must stop too.
      isStopped = true;
      owner.refuse(
        'is in an endless loop, which was stopped after 100,000 iterations. No message arrives ' +
          'and no time passes until the code returns',
      );
    },
  };
  for (const name in REFUSED) globals[name] = refusing(owner, name, REFUSED[name] as string);
  // A variable on the global object belongs to one incarnation of one server.
  const global = new Proxy(globals, {
    get: (own, name) => Reflect.get(name in own ? own : globalThis, name),
  });
  return { ...globals, globalThis: global, global, self: global, window: global };
}

function logger(owner: ScopeOwner): (...values: unknown[]) => void {
  const text = (it: unknown): string => (typeof it === 'string' ? it : brief(it, 4, LOGGED_ITEMS));
  return (first = '', ...rest) => {
    const format = text(first).replace(/%[sdifoOj]/g, (it) =>
      rest.length > 0 ? text(rest.shift()) : it,
    );
    owner.log([format, ...rest.map(text)].join(' '));
  };
}

const XSTATE = { ...xstate, __esModule: true };

/** Returns XState with actors that use the simulated clock, and report to the server. */
export function xstateFor(owner: ScopeOwner): object {
  const createActor = (
    logic: xstate.AnyActorLogic,
    options?: xstate.ActorOptions<xstate.AnyActorLogic>,
  ): xstate.AnyActorRef => {
    const settings = { logger: logger(owner), ...options, clock: owner, inspect: owner.inspect };
    const actor = xstate.createActor(logic, settings);
    if (options?.inspect !== undefined) actor.system.inspect(options.inspect);
    actor.subscribe({ error: owner.fail });
    // XState rethrows an error from a real timer if any observer has no handler for it.
    const subscribe = actor.subscribe.bind(actor);
    actor.subscribe = (...given: Parameters<typeof xstate.toObserver>) => {
      const observer = xstate.toObserver(...given);
      return subscribe({ ...observer, next: guarded(observer.next), error: owner.fail });
    };
    const on = actor.on.bind(actor);
    actor.on = (type, listener) => on(type, guarded(listener));
    owner.actorCreated(actor);
    return actor;
  };
  const guarded = <T>(listener: ((value: T) => void) | undefined) => {
    return (value: T): void => {
      try {
        listener?.(value);
      } catch (error) {
        owner.fail(error);
      }
    };
  };
  return {
    ...XSTATE,
    createActor,
    interpret: createActor,
    fromPromise: refusing(owner, 'fromPromise', NO_PROMISES),
    toPromise: refusing(owner, 'toPromise', NO_PROMISES),
    waitFor: refusing(owner, 'waitFor', NO_PROMISES),
  };
}
