/** Explores the states of the lifecycle chart, and compares `stepInstance` with XState. */
import { deepStrictEqual, ok } from 'node:assert';
import { test } from 'tap';
import { NO_HEADER } from '../../../machines/durable/header.js';
import {
  type InstanceEvent,
  instanceMachine,
  stepInstance,
} from '../../../machines/durable/instance.js';
import { createStepper } from '../../../machines/step.js';

const step = { type: 'message' } as const;
const pending = [step, step];
const error = 'error';
const backoff = { type: 'backoff', error, untilMicros: 1, mustWait: false } as const;
const suspension = { type: 'suspended', error, version: 1 } as const;
const EVENTS: readonly InstanceEvent[] = [
  { type: 'actionsFound', pending, steps: 2, token: 'token', jitter: 500 },
  { type: 'lockReleased', before: NO_HEADER },
  { type: 'lockReleased', before: { ...NO_HEADER, hold: backoff } },
  { type: 'lockReleased', before: { ...NO_HEADER, hold: suspension } },
  { type: 'lockExpired', error, isUndoable: false, canWait: true },
  { type: 'lockExpired', error, isUndoable: true, canWait: false },
  { type: 'lockExpired', error, isUndoable: true, canWait: true },
  { type: 'stepSucceeded' },
  { type: 'stepFailed', step, error, ranActions: true, isBackpressure: false },
  { type: 'stepFailed', step, error, ranActions: false, isBackpressure: true },
  { type: 'claimAbandoned', pending, error, jitter: 500 },
  { type: 'restartsExhausted', error },
  { type: 'recordChanged' },
  { type: 'retried' },
  { type: 'skipped', pending, error },
  { type: 'errorUnhandled', before: 'state' },
  { type: 'finished' },
];

for (const repeatActions of [false, true]) {
  test(`instance: the header stores the chart's state; repeatActions ${repeatActions}`, async (t) => {
    const stepper = createStepper(instanceMachine);
    const policy = { leaseMs: 1, maxAttempts: 2, repeatActions };
    const context = { header: NO_HEADER, policy, view: { version: 1, nowMicros: 0 } };
    const states = new Map([['', instanceMachine.resolveState({ value: 'active', context })]]);
    const reached = new Set<string>();
    for (const state of states.values()) {
      for (const event of EVENTS) {
        const [next, effects] = stepper.step(state, event);
        const { header } = next.context;
        deepStrictEqual(stepInstance(state.context, event), [header, effects]);
        ok(!repeatActions || effects.every(({ type }) => type !== 'reportUndone'));
        reached.add(JSON.stringify(next.value));
        const isExplored = next.status === 'active' && header.attempts <= 5;
        if (isExplored) states.set(JSON.stringify([next.value, header]), next);
      }
    }
    t.equal(reached.size, 6);
  });
}
