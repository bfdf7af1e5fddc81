/**
 * XState treats a delay whose name has no implementation as no delay, and drops the name before an
 * engine sees the action. A misspelled timeout would fire at once. This file therefore watches the
 * lookup of the name. Outside of Conclave's steps, the machine behaves as before.
 */
import type { AnyStateMachine } from 'xstate';
import { usage } from '../support/errors.js';

const watched = new WeakSet<AnyStateMachine>();
const steps = { running: 0 };

/** From now on, an unknown delay of the machine throws inside `refusingUnknownDelays`. */
export function watchDelays(given: AnyStateMachine): void {
  // The given machine may be a wrapper.
  const { machine } = given.root;
  if (watched.has(machine)) return;
  watched.add(machine);
  machine.implementations.delays = new Proxy(machine.implementations.delays, {
    get: (delays, name: string) => {
      if (delays[name] !== undefined || steps.running === 0) return delays[name];
      // XState calls a delay that is a function when the timer would start.
      return (): never => {
        const problem = `the machine '${machine.id}' uses the delay '${name}', which is missing`;
        throw usage(`${problem}; correct the name, or add it to setup({ delays })`);
      };
    },
  });
}

export function refusingUnknownDelays(step: () => void): void {
  steps.running++;
  try {
    step();
  } finally {
    steps.running--;
  }
}
