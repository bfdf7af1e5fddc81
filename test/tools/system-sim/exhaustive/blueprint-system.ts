// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Builds the XState machines and the system of a blueprint. */
import type { SystemDefinition } from '../../../../src/services/system/define.js';
import { defineSystem, peer, sender } from '../../../../src/services/system/index.js';
import { NONE, x } from '../runs.js';
import {
  type ActorPlan,
  type Blueprint,
  type BlueprintMemory,
  COUNT_MAX,
  type Rule,
  type SendPlan,
  type StatePlan,
  situationOf,
  TICK_MS,
} from './blueprint.js';

const DELAYED_ID = 'delayed';

/** The invariant holds in each situation for which `isAllowed` returns true. */
export function blueprintSystem(
  blueprint: Blueprint,
  isAllowed: (situation: string) => boolean,
): SystemDefinition {
  const actors = blueprint.actors.map((plan) => {
    const { name, persist = false, keepDeadlines = false } = plan;
    return [name, { machine: machineOf(plan), persist, keepDeadlines }];
  });
  const invariant = (snapshots: any, { memory, isDown }: any): boolean => {
    const views = blueprint.actors.map(({ name }) => ({
      state: Number(snapshots[name].value.slice(1)),
      get count(): number {
        return snapshots[name].context.count;
      },
      get isDown(): boolean {
        return isDown(name);
      },
    }));
    return isAllowed(situationOf(blueprint, views, memory));
  };
  const config: any = {
    actors: Object.fromEntries(actors),
    faults: { ...NONE, ...blueprint.faults },
    memory: (): BlueprintMemory => ({ stubRuns: 0, hasNoted: false }),
    stubs: { work },
    invariant,
  };
  return defineSystem(config);
}

function work({ memory }: { memory: BlueprintMemory }): void {
  memory.stubRuns = Math.min(COUNT_MAX, memory.stubRuns + 1);
  if (memory.stubRuns > 1) throw new Error('the work was already done');
}

function machineOf({ name, firstSends = [], states }: ActorPlan): unknown {
  return x.setup({ actors: { work: x.fromPromise(async () => {}) } }).createMachine({
    id: name,
    context: { count: 0 },
    entry: firstSends.map((it) => sendAction(it)),
    initial: 's0',
    states: Object.fromEntries(states.map((plan, at) => [`s${at}`, stateOf(plan)])),
  });
}

function stateOf({ isFinal, on = {}, after = {}, restored, invoke }: StatePlan): unknown {
  if (isFinal) return { type: 'final' };
  const events = Object.entries({ ...on, ...(restored && { 'conclave.restored': restored }) });
  const timers = Object.entries(after).map(([ticks, rule]) => {
    return [Number(ticks) * TICK_MS, transitionOf(rule)];
  });
  return {
    on: Object.fromEntries(events.map(([type, rule]) => [type, transitionOf(rule)])),
    after: Object.fromEntries(timers),
    invoke: invoke && {
      src: 'work',
      onDone: transitionOf(invoke.onDone),
      onError: transitionOf(invoke.onError),
    },
  };
}

function transitionOf(rule: Rule): unknown {
  const { target, sends = [], countMin = 0, increments, cancels, delayed } = rule;
  const actions = sends.map((it) => sendAction(it));
  const count = ({ context }: any): number => Math.min(COUNT_MAX, context.count + 1);
  if (increments) actions.push(x.assign({ count }));
  if (cancels || delayed) actions.push(x.cancel(DELAYED_ID));
  if (delayed) {
    actions.push(sendAction(delayed, { id: DELAYED_ID, delay: delayed.ticks * TICK_MS }));
  }
  return {
    guard: ({ context }: any) => context.count >= countMin,
    actions,
    ...(target !== undefined && { target: `s${target}`, reenter: true }),
  };
}

function sendAction({ to, type }: SendPlan, options?: object): unknown {
  return x.sendTo(to === 'sender' ? sender : peer(to), { type }, options);
}
