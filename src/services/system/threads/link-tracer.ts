/**
 * Shows reliable links to observers as ideal queues. A trace has each message once, and has no
 * packets, acknowledgments, probes or timers of the links.
 */
import type { Address } from '../../../../actors/ports.js';
import type { PortContext, ThreadContext } from '../../../runtime/host/binding.js';
import type { Untraced } from '../../../runtime/trace/event-ring.js';
import type { LinkTracer } from '../links/link-host.js';
import { MUTEX_TIMER } from '../links/poison-guard.js';
import { LINK_TIMER } from '../links/senders.js';
import { hashOf, serverOf } from '../messaging/addresses.js';
import { FRAME_MARKS, messagesOf, numbersOf } from '../messaging/frames.js';

export const LINK_INTERNALS: Untraced = { marks: FRAME_MARKS, timers: [LINK_TIMER, MUTEX_TIMER] };

/** The router's numbers are below this value. Those of a second system start at twice as much. */
const FIRST_TRACE_NUMBER = 2 ** 47;

/** Both ends of a link compute the same number. The hash keeps the ranges of the links apart. */
function traceNumberOf(from: Address, to: Address, number: number): number {
  const offset = hashOf(`${from}\n${to}`) * (FIRST_TRACE_NUMBER / 2 ** 32);
  return FIRST_TRACE_NUMBER + ((offset + number) % FIRST_TRACE_NUMBER);
}

/** A trace covers one server, so a message that leaves or enters it gets both events at once. */
export function linkTracerOf({ name, incarnation, thread }: PortContext): LinkTracer {
  const { isObserved, traceMessage } = thread as ThreadContext;
  const sent = (to: Address, packet: Uint8Array): void => {
    if (!isObserved()) return;
    const { first } = numbersOf(packet);
    for (const [at, { payload }] of messagesOf(packet).entries()) {
      const message = { number: traceNumberOf(name, to, first + at), from: name, to, payload };
      traceMessage('send', message);
      if (serverOf(to) !== '') traceMessage('deliver', message);
    }
  };
  return {
    sent,
    loaded: (to, packet) => {
      // After a restart of the actor, the trace already has these messages.
      if (incarnation === 1) sent(to, packet);
    },
    received: (from, number, payload) => {
      if (!isObserved()) return;
      const message = { number: traceNumberOf(from, name, number), from, to: name, payload };
      if (serverOf(from) !== '') traceMessage('send', message);
      traceMessage('deliver', message);
    },
  };
}
