/**
 * Turns reducers into statechart actions. The chart decides which events a state handles. A reducer
 * computes the result, `(context, event) → [context, effects]`, and is a plain function that tests
 * can call without XState.
 *
 * Only this file, `step.ts` and `steady-step.ts` use XState internals to run a machine.
 * `test/machines/step.test.ts` checks them against XState's public API.
 */
import type { ActionFunction, EventObject, MachineContext } from 'xstate';

/**
 * The result of a reducer: the next context, and the effects to perform in order.
 *
 * @example
 * const result: Reduced<{ count: number }, { type: 'save' }> = [{ count: 1 }, [{ type: 'save' }]];
 */
export type Reduced<C, F> = readonly [context: C, effects: readonly F[]];

/**
 * A pure function from a context `C` and an event `E` to the next context and effects `F`.
 *
 * @example
 * const add: Reducer<{ sum: number }, { type: 'add'; n: number }, never> = ({ sum }, { n }) => [
 *   { sum: sum + n },
 *   [],
 * ];
 */
export type Reducer<C, E, F> = (context: C, event: E) => Reduced<C, F>;

/**
 * A reducer as an XState action. The four `never`s are XState's registries of actors, actions,
 * guards and delays, which a reducer does not use.
 */
type Lifted<
  C extends MachineContext,
  E extends EventObject,
  F extends EventObject,
> = ActionFunction<C, E, E, undefined, never, never, never, never, F>;

/**
 * Returns a function `on(types, reducer)` that wraps a reducer as an XState action. The action
 * assigns the reducer's context and emits its effects. It throws if the triggering event is not one
 * of `types`, because that is a bug in the chart. Pass `'*'` to accept any event.
 *
 * @example
 * type Context = { sum: number };
 * type Add = { type: 'add'; n: number };
 * type Save = { type: 'save' };
 * const on = reducerFor<Context, Add, Save>();
 * const machine = setup({
 *   types: {} as { context: Context; events: Add; emitted: Save },
 *   actions: { add: on('add', ({ sum }, { n }) => [{ sum: sum + n }, [{ type: 'save' }]]) },
 * }).createMachine({ context: { sum: 0 }, on: { add: { actions: 'add' } } });
 */
export function reducerFor<
  C extends MachineContext,
  E extends EventObject,
  F extends EventObject,
>() {
  return function on<T extends E['type']>(
    types: T | readonly T[] | '*',
    reducer: Reducer<C, Extract<E, { type: T }>, F>,
  ): Lifted<C, E, F> {
    const accepts = new Set<string>(typeof types === 'string' ? [types] : types);
    return reduceAction((context: C, event: E) => {
      if (event.type !== types && !accepts.has(event.type) && !accepts.has('*')) {
        throw new Error(`the reducer for ${[...accepts].join(', ')} was run by '${event.type}'`);
      }
      return reducer(context, event as Extract<E, { type: T }>);
    }) as unknown as Lifted<C, E, F>;
  };
}

/** The action type that XState reports for a reducer. The action's `params` are its effects. */
export const REDUCE = 'conclave.reduce';

/**
 * Builds an action with the same shape as XState's built-in `assign` and `emit`. `resolve` returns
 * the next snapshot and the effects. `execute` emits the effects when the machine runs under
 * `createActor()`. With `enqueueActions` instead, an event with three effects would create four
 * more snapshots and take twice as long (`bench step`).
 */
function reduceAction<C, E, F>(reduce: Reducer<C, E, F>): unknown {
  const action = (): never => {
    throw new Error('a reducer action cannot be called directly; use it in a machine');
  };
  action.type = REDUCE;
  action.reduce = reduce;
  action.resolve = (_: unknown, snapshot: object, args: { context: C; event: E }) => {
    const [context, effects] = reduce(args.context, args.event);
    return [context === args.context ? snapshot : { ...snapshot, context }, effects, undefined];
  };
  action.execute = (scope: EmittingScope<F>, effects: readonly F[]): void => {
    for (const effect of effects) scope.defer(() => scope.emit(effect));
  };
  return action;
}

/** Returns the reducer inside an action made by `reducerFor`, or undefined for other actions. */
export function reducerOf(action: unknown): Reducer<unknown, EventObject, unknown> | undefined {
  const { type, reduce } = (action ?? {}) as { readonly type?: string; readonly reduce?: unknown };
  return type === REDUCE ? (reduce as Reducer<unknown, EventObject, unknown>) : undefined;
}

/** The methods of XState's actor scope that are needed to emit events. */
interface EmittingScope<F> {
  defer(run: () => void): void;
  emit(event: F): void;
}

/**
 * Returns a reducer result with the same context and no effects.
 *
 * @example
 * const reset: Reducer<{ sum: number }, { type: 'reset' }, never> = (context) =>
 *   context.sum === 0 ? unchanged(context) : [{ sum: 0 }, []];
 */
export function unchanged<C, F>(context: C): Reduced<C, F> {
  return [context, []];
}

/**
 * Chart `options` that make an endless loop of `always` transitions throw an error instead of
 * exhausting memory.
 */
export const BOUNDED = { maxIterations: 1000 } as const;
