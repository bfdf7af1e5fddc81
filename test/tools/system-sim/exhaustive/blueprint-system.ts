// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Builds the XState machines and the system of a blueprint. */
import type { SystemCheck, SystemDefinition } from '../../../../src/services/system/define.js';
import { defineSystem, sender } from '../../../../src/services/system/index.js';
import { creatingPeer } from '../../../../src/services/system/messaging/peers.js';
import { NONE, x } from '../runs.js';
import {
  type ActorPlan,
  type Blueprint,
  type BlueprintMemory,
  COUNT_MAX,
  FAMILY,
  firstMemory,
  hasFacts,
  OPTIONS,
  type Rule,
  type SendPlan,
  type StatePlan,
  situationOf,
  TICK_MS,
} from './blueprint.js';

const DELAYED_ID = 'delayed';
const DAY_MS = 86_400_000;
/** Each actor reads the clock in one of these ways. */
const CLOCKS = [
  () => Date.now(),
  () => performance.now(),
  () => Date.parse(new Date().toISOString()),
];

/** What the rules of one machine have in common. */
interface Style {
  readonly isInPlace: boolean;
  now(): number;
  addressOf(name: string): string;
}

/** The invariant holds in each situation for which `isAllowed` returns true. */
export function blueprintSystem(
  blueprint: Blueprint,
  isAllowed: (situation: string) => boolean,
): SystemDefinition {
  const { feature, membersMax, expiry, outside, retries, lossy = true, depth = 0 } = blueprint;
  const [member] = blueprint.actors.filter(({ isMember }) => isMember);
  const specOf = (plan: ActorPlan, at: number) => {
    const { persist = false, keepDeadlines = false } = plan;
    const now = feature === 'clock' ? (CLOCKS[at] as () => number) : () => 0;
    const machine = machineOf(plan, {
      isInPlace: feature === 'inPlace',
      now,
      addressOf: (name) => addressOf(blueprint, name),
    });
    const hasRetries = retries && plan.states.some(({ invoke }) => invoke);
    const options = hasRetries && { retries: { work: retryOptionsOf(retries) } };
    return { machine: nested(machine, depth), persist, keepDeadlines, ...options };
  };
  const actors = blueprint.actors.flatMap((it, at) =>
    it.isMember ? [] : [[it.name, specOf(it, at)]],
  );
  const config: any = {
    actors: Object.fromEntries(actors),
    lossy,
    faults: { ...NONE, ...blueprint.faults },
    memory: firstMemory,
    stubs: { work: feature === 'choose' ? chosenWork : work },
    ...(retries && { concurrency: { work: 1 } }),
    ...(member && {
      families: {
        [FAMILY]: { ...specOf(member, 1), membersMax, expireAfterMs: expiry && expiry * TICK_MS },
      },
    }),
    ...(blueprint.requests && { requests: requestsOf(blueprint) }),
    ...(outside && { within: checkOf(blueprint, (it) => !hasFacts(it, outside)) }),
    invariant: checkOf(blueprint, isAllowed),
  };
  return defineSystem(config);
}

/** Returns an ancestor that behaves like the machine. The levels take turns to spawn and invoke. */
function nested(inner: unknown, depth: number): unknown {
  if (depth === 0) return inner;
  const spawns = depth % 2 === 1;
  const on = { 'xstate.done.actor.inner': 'done', '*': { actions: x.forwardTo('inner') } };
  const keptRef = ({ context, self }: any) => context.inner ?? self.getSnapshot().children.inner;
  const parent = x.setup({ actors: { inner } }).createMachine({
    context: ({ spawn }: any) => (spawns ? { inner: spawn('inner', { id: 'inner' }) } : {}),
    initial: 'running',
    // A final machine has no `children`, so it keeps the reference.
    states: { running: { on }, done: { type: 'final', entry: x.assign({ inner: keptRef }) } },
    invoke: spawns ? [] : { id: 'inner', src: 'inner' },
  });
  return nested(parent, depth - 1);
}

/** Returns the snapshot of the machine that `nested` has wrapped. */
function innermost(snapshot: any, depth: number): any {
  if (depth === 0 || snapshot === undefined) return snapshot;
  const ref = snapshot.context.inner ?? snapshot.children.inner;
  return innermost(ref.getSnapshot(), depth - 1);
}

function retryOptionsOf(retries: NonNullable<Blueprint['retries']>): object {
  const { maxAttempts, timeoutTicks, backoffTicks, throwing } = retries;
  const fail = (): never => {
    throw new Error('the option has thrown');
  };
  return {
    maxAttempts,
    timeoutMs: timeoutTicks * TICK_MS,
    backoff: () => backoffTicks * TICK_MS,
    ...(throwing && { [throwing]: fail }),
  };
}

function addressOf({ actors }: Blueprint, name: string): string {
  return actors.some((it) => it.name === name && it.isMember) ? `${FAMILY}#${name}` : name;
}

/** All members get the requests that name any of them. */
function requestsOf({ actors, requests = [] }: Blueprint): object {
  const eventsOf = (names: readonly string[]) => {
    return requests.flatMap(({ to, type, times }) =>
      names.includes(to) ? { send: type, times } : [],
    );
  };
  const keys = actors.flatMap(({ name, isMember }) => (isMember ? name : []));
  const named = actors.flatMap(({ name, isMember }) =>
    isMember ? [] : [[name, eventsOf([name])]],
  );
  return {
    ...Object.fromEntries(named),
    ...(keys.length > 0 && { [FAMILY]: { keys, events: eventsOf(keys) } }),
  };
}

/** Turns a test of a situation into a check of the system. */
export function checkOf(blueprint: Blueprint, test: (situation: string) => boolean): SystemCheck {
  return (named: any, { memory, isDown, families }: any): boolean => {
    const snapshots = { ...named, ...Object.fromEntries(families[FAMILY] ?? []) };
    const snapshotOf = (name: string) => innermost(snapshots[name], blueprint.depth ?? 0);
    const views = blueprint.actors.map(({ name }) => ({
      state: Number(snapshotOf(name)?.value.slice(1) ?? -1),
      get count(): number {
        return snapshotOf(name).context.count;
      },
      get isDown(): boolean {
        return isDown(addressOf(blueprint, name));
      },
    }));
    return test(situationOf(blueprint, views, memory));
  };
}

function work({ memory, input }: { memory: BlueprintMemory; input?: { count: number } }): void {
  memory.input = input?.count ?? 0;
  memory.stubRuns = Math.min(COUNT_MAX, memory.stubRuns + 1);
  if (memory.stubRuns > 1) throw new Error('the work was already done');
}

function chosenWork({ memory, choose }: any): void {
  memory.input = choose(OPTIONS);
  if (memory.input % 2 === 0) throw new Error('the work has failed');
}

function machineOf({ name, firstSends = [], states }: ActorPlan, style: Style): unknown {
  return x.setup({ actors: { work: x.fromPromise(async () => {}) } }).createMachine({
    id: name,
    context: () => ({ count: 0, since: style.now(), calls: 0, isWriting: false }),
    entry: firstSends.map((it) => sendAction(it, style)),
    initial: 's0',
    states: Object.fromEntries(states.map((plan, at) => [`s${at}`, stateOf(plan, style)])),
  });
}

function stateOf(plan: StatePlan, style: Style): unknown {
  const { isFinal, on = {}, after = {}, restored, invoke } = plan;
  if (isFinal) return { type: 'final' };
  const events = Object.entries({ ...on, ...(restored && { 'conclave.restored': restored }) });
  const timers = Object.entries(after).map(([ticks, rule]) => {
    return [Number(ticks) * TICK_MS, transitionOf(rule, style)];
  });
  return {
    on: Object.fromEntries(events.map(([type, rule]) => [type, transitionOf(rule, style)])),
    after: Object.fromEntries(timers),
    invoke: invoke && {
      src: 'work',
      input: ({ context }: any) => (style.isInPlace ? context : undefined),
      onDone: transitionOf(invoke.onDone, style),
      onError: transitionOf(invoke.onError, style),
    },
  };
}

function transitionOf(rule: Rule, style: Style): unknown {
  const { isInPlace, now } = style;
  const { target, sends = [], countMin = 0, increments, cancels, delayed } = rule;
  const { luck, needsDay, stamps, operation } = rule;
  const actions = sends.map((it) => sendAction(it, style));
  const count = ({ context }: any): number => Math.min(COUNT_MAX, context.count + 1);
  const countInPlace = (args: any): unknown => Object.assign(args.context, { count: count(args) });
  if (increments) actions.push(isInPlace ? countInPlace : x.assign({ count }));
  if (stamps) actions.push(x.assign({ since: now }));
  if (operation) actions.push(operationAction(operation));
  if (cancels || delayed) actions.push(x.cancel(DELAYED_ID));
  if (delayed) {
    actions.push(sendAction(delayed, style, { id: DELAYED_ID, delay: delayed.ticks * TICK_MS }));
  }
  const guard = ({ context }: any): boolean => {
    if (context.count < countMin || (needsDay && now() - context.since < DAY_MS)) return false;
    return luck === undefined || (luck === 'low' ? Math.random() < 0.25 : Math.random() > 0.75);
  };
  return { guard, actions, ...(target !== undefined && { target: `s${target}`, reenter: true }) };
}

function operationAction(operation: Rule['operation']): unknown {
  return x.enqueueActions(({ context: { calls, isWriting }, enqueue }: any) => {
    if (operation === 'write' && isWriting) {
      enqueue.emit({ type: 'return' });
      enqueue.assign({ isWriting: false });
    } else if (calls < COUNT_MAX) {
      enqueue.assign({ calls: calls + 1, isWriting: operation === 'write' });
      if (operation === 'write')
        return enqueue.emit({ type: 'call', op: 'put', key: 'k', value: '1' });
      enqueue.emit({ type: 'call', op: 'get', key: 'k' });
      enqueue.emit({ type: 'return', value: operation === 'readsSet' ? '1' : null });
    }
  });
}

function sendAction({ to, type }: SendPlan, style: Style, options?: object): unknown {
  return x.sendTo(to === 'sender' ? sender : creatingPeer(style.addressOf(to)), { type }, options);
}
