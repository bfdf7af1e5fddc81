/** Runs a machine's plain actions inside their step, or turns them into effects of the commit. */
import type { Action } from '../../../runtime/xstate/internals.js';
import { runPlainAction } from '../../../runtime/xstate/plain-action.js';
import type { Observers } from './observers.js';

/** The built-in actions that change only the actor tree. */
const TREE_ACTIONS = new Set(
  ['raise', 'cancel', 'sendTo', 'spawnChild', 'stopChild', 'emit'].map((it) => `xstate.${it}`),
);

/** `IsolatedSystem` describes these members. */
interface ActionOwner {
  readonly options: { readonly observers?: Observers };
  readonly runsActions: boolean;
  plainActions: number;
  afterCommit(run: () => unknown): void;
  redirectLateCalls(): void;
}

export class ActionRunner {
  /** Whether the running code is a plain action's own, and not XState's. */
  isInAction = false;
  #hasRunAction = false;
  readonly #owner: ActionOwner;

  constructor(owner: ActionOwner) {
    this.#owner = owner;
  }

  intercepted(action: Action): Action {
    const { type, exec, info, params } = action;
    if (exec === undefined || TREE_ACTIONS.has(type)) return action;
    const run = (): unknown => {
      const result: unknown = runPlainAction({ type, exec, info, params });
      if (result instanceof Promise) this.#owner.options.observers?.trackAction(result);
      return result;
    };
    const intercept = (): void => {
      // `log` cannot affect the step, so it needs no lock.
      if (type !== 'xstate.log') this.#owner.plainActions++;
      if (this.#owner.runsActions) this.#runAction(run);
      else this.#owner.afterCommit(run);
    };
    return { ...action, exec: intercept };
  }

  /** Runs XState's own code from within an action. */
  runOutsideAction(run: () => void): void {
    this.#runWith(false, run);
  }

  #runAction(run: () => unknown): void {
    if (!this.#hasRunAction) this.#owner.redirectLateCalls();
    this.#hasRunAction = true;
    const result = this.#runWith(true, run);
    if (!(result instanceof Promise)) return;
    // The rejection of an async action must not end the process. The host reports it later.
    result.catch(() => {});
    this.#owner.afterCommit(() => result);
  }

  #runWith(isInAction: boolean, run: () => unknown): unknown {
    const before = this.isInAction;
    this.isInAction = isInAction;
    try {
      return run();
    } finally {
      this.isInAction = before;
    }
  }
}
