/**
 * Marks the steps of a user's machine in a simulation, which must not reach the outside world. The
 * threads of `conclave sim` enforce that (`cli/sim-sandbox.ts`).
 */
import type { AnyStateMachine } from 'xstate';
import { catalogOf, machinesIn, nodesOf } from '../../runtime/xstate/internals.js';
import type { ActionInterceptor } from '../../runtime/xstate/plain-action.js';

/** The code that is running. `action` is the name of a plain action. */
export interface UserStep {
  readonly what: string;
  readonly action?: string;
}

type Sandbox = <T>(step: UserStep | undefined, work: () => T) => T;

let sandbox: Sandbox = (_, work) => work();

export function setSandbox(given: Sandbox): void {
  sandbox = given;
}

/** Undefined marks code that is no step, such as a stub. */
export function inSandbox<T>(step: UserStep | undefined, work: () => T): T {
  return sandbox(step, work);
}

/** Replaces each plain action that has a stub. A name that an invoke has too means the invoke. */
export function actionStubsOf(
  machines: readonly AnyStateMachine[],
  stubs: Readonly<Record<string, unknown>> = {},
  onStub: (name: string) => void = () => {},
): ActionInterceptor {
  const replaced = new Map(Object.entries(stubs));
  for (const machine of replaced.size > 0 ? machinesIn(machines) : []) {
    for (const name of catalogOf(machine).keys()) replaced.delete(name);
    for (const state of nodesOf(machine).values()) {
      for (const { id } of state.invoke) replaced.delete(id);
    }
  }
  return ({ type, exec, info, params }) => {
    const stub = replaced.get(type) as typeof exec | undefined;
    if (stub !== undefined) onStub(type);
    const what = stub === undefined ? `the action '${type}'` : `the stub of the action '${type}'`;
    const step = { what, ...(stub === undefined && { action: type }) };
    return inSandbox(step, () => (stub ?? exec)(info, params));
  };
}
