/** Runs the plain actions of systems and durable statecharts, so that a simulation can step in. */
import type { Action } from './internals.js';

export type PlainAction = Pick<Action, 'type' | 'info' | 'params'> & {
  readonly exec: NonNullable<Action['exec']>;
};
export type ActionInterceptor = (action: PlainAction) => unknown;

let interceptor: ActionInterceptor | undefined;

export function runPlainAction(action: PlainAction): unknown {
  const { exec, info, params } = action;
  return interceptor === undefined ? exec(info, params) : interceptor(action);
}

/** While `work` runs, `intercept` gets each plain action, and decides what to call. */
export function withActionInterceptor<T>(intercept: ActionInterceptor, work: () => T): T {
  const before = interceptor;
  interceptor = intercept;
  try {
    return work();
  } finally {
    interceptor = before;
  }
}
