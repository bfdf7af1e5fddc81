/** A machine that sends many messages to instances with many handlers. */
import { instanceRef } from '../../../../src/entry/durable.js';
import { note, type Untyped, untyped } from '../fixtures.js';

const STATE = { on: { remind: { guard: () => true, actions: note } } };
const states = Object.fromEntries([...'abcdefgh'].map((it) => [it.repeat(10), STATE]));
const order = untyped.createMachine({ initial: 'aaaaaaaaaa', states });

export function campaign(count: number, delay: number | undefined, context = {}) {
  const entry = untyped.enqueueActions(({ enqueue }: Untyped) => {
    for (let at = 0; at < count; at++)
      enqueue.sendTo(instanceRef('order', `o${at}`), { type: 'remind' }, { delay });
  });
  return { order, m: untyped.createMachine({ context, entry }) };
}
