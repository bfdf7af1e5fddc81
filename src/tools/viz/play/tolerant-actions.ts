/**
 * Lets a machine continue when its code throws. An assumed step or a suggested payload often lacks
 * data that the real application would have.
 */
import type { AnyActorLogic, AnyActorScope, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { isStandIn, standIn } from './stand-in.js';
import { nodesOf, transitionsOf } from './transitions.js';

/** Gets the code that has thrown, such as `assign`, and the way in which the run continues. */
export type OnError = (subject: string, error: unknown, outcome: string) => void;

/** Changes the machine, which must be the run's own copy. */
export function tolerateErrors(machine: AnyStateMachine, onError: OnError): void {
  const orStandIn = <T>(name: string, place: string, value: T): T => {
    if (typeof value !== 'function') return value;
    const compute = (given: unknown): unknown => {
      try {
        return value(given);
      } catch (error) {
        onError(`The ${name} of ${place}`, error, 'A stand-in replaces it');
        return standIn(name);
      }
    };
    return Object.assign(compute, { original: value }) as T;
  };
  const wrap = (actions: readonly unknown[]) => actions.map((it) => tolerantAction(it, onError));
  for (const node of nodesOf(machine.root)) {
    node.entry = wrap(node.entry);
    node.exit = wrap(node.exit);
    node.output = orStandIn('output', node.key, node.output);
    for (const it of node.invoke) {
      Object.assign(it, { input: orStandIn('input', `the actor in ${node.key}`, it.input) });
    }
    const initial = node.type === 'compound' ? [node.initial] : [];
    for (const it of [...initial, ...transitionsOf(node)]) it.actions = wrap(it.actions);
  }
  const { context } = machine.config;
  if (typeof context !== 'function') return;
  const create = (given: object): unknown => {
    try {
      return context(given);
    } catch (error) {
      const result = context({ ...given, input: standIn('input') });
      onError(`The context of ${machine.id}`, error, 'A stand-in replaces the input');
      return result;
    }
  };
  machine.config = { ...machine.config, context: orStandIn('context', machine.id, create) };
}

/** Returns a copy of the logic that `fromTransition` has created. */
export function tolerantReducer(
  logic: AnyActorLogic,
  name: string,
  onError: OnError,
): AnyActorLogic {
  return {
    ...logic,
    getInitialSnapshot(...given) {
      try {
        return logic.getInitialSnapshot(...given);
      } catch (error) {
        onError(`The context of ${name}`, error, 'A stand-in replaces it');
        return { status: 'active', context: standIn(name) };
      }
    },
    transition(snapshot, ...given) {
      try {
        return logic.transition(snapshot, ...given);
      } catch (error) {
        onError(`The reducer ${name}`, error, 'The run goes on with the old context');
        return snapshot;
      }
    },
  };
}

/** Returns a built-in action that resolves the user's action, and hands the result to XState. */
function tolerantAction(original: unknown, onError: OnError): never {
  const { type, params } = Object(typeof original === 'string' ? { type: original } : original);
  const resolved = (...given: [AnyActorScope, AnyMachineSnapshot, ...unknown[]]): unknown => {
    const [scope, snapshot, args, , , extra] = given;
    const isInline = typeof original === 'function';
    const action = isInline ? original : snapshot.machine.implementations.actions[type];
    const values = typeof params === 'function' ? params(args) : params;
    if (isStandIn(original)) return String(original);
    if (!('resolve' in Object(action))) return isInline ? original : { type, params: values };
    const builtIn = Object(action);
    const [next, result, queued] = builtIn.resolve(scope, snapshot, args, values, action, extra);
    // XState would send the event to the sender, which can then loop.
    if (typeof builtIn.to === 'function' && result.targetId === undefined) {
      const receiver = result.to === scope.self ? builtIn.to(args, values) : result.to;
      if (!receiver?.send) throw new Error('the receiver does not exist');
    }
    const later = queued?.map((it: unknown) => tolerantAction(it, onError));
    return Object.assign(() => {}, action, { resolve: () => [next, result, later] });
  };
  const resolve: typeof resolved = (...given) => {
    try {
      return [given[1], undefined, [resolved(...given)]];
    } catch (error) {
      const name = String(type).replace(/^xstate\./, '');
      onError(`The action ${name}`, error, 'The run goes on with the old context');
      return [given[1]];
    }
  };
  return Object.assign(() => {}, { resolve, original }) as never;
}
