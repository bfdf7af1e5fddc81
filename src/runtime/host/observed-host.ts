/**
 * Wraps an actor's host to report steps, timers, writes and log lines to an observer. While there
 * is no observer, the per-step hooks are undefined, so that the actor skips them.
 */
import type { ActorHost, Observation } from '../../../actors/actor.js';
import type { ActorPorts, Address, Input, Micros } from '../../../actors/ports.js';
import { payloadBytes } from '../router/payload.js';
import { splitAddress } from '../router/server-address.js';
import type { Directory } from '../router/thread-directory.js';
import type { CarriedMessage } from './binding.js';
import type { ThreadObserver } from './thread-observer.js';

export function observedHost(
  host: ActorHost<ActorPorts>,
  name: Address,
  observer: ThreadObserver,
): ActorHost<ActorPorts> {
  const { storage, logger } = host.ports;
  const now = (): Micros => host.clock.now();
  let persisted = 0;
  const observe = (step: Observation): void => {
    const hasMoved = observer.stepped(name, step);
    if (hasMoved || observer.samplesEachStep(name)) observer.moved(name, step.after);
  };
  const record = (at: Micros, inputs: readonly Input[]): void => {
    for (const input of inputs) {
      if (input.type !== 'timer') continue;
      observer.record(at, name, { type: 'timerFired', timer: input.timer });
    }
  };
  return {
    ...host,
    ports: {
      ...host.ports,
      storage: {
        write: (bytes, token) => {
          storage.write(bytes, token);
          if (!observer.isOn) return;
          observer.record(now(), name, { type: 'write', token, sizeBytes: payloadBytes(bytes) });
        },
        forget: (before) => storage.forget(before),
      },
      logger: {
        log: (level, message, fields) => {
          logger.log(level, message, fields);
          if (!observer.isOn) return;
          observer.record(now(), name, { type: 'log', level, message });
        },
      },
    },
    commit: (upTo) => {
      const isDurable = host.commit(upTo);
      if (isDurable && upTo > persisted) {
        persisted = upTo;
        if (observer.isOn) observer.record(now(), name, { type: 'persisted', upTo });
      }
      return isDurable;
    },
    watchTimer: (timer, deadline) => {
      if (!observer.isOn) return;
      if (deadline === undefined) observer.record(now(), name, { type: 'timerCancelled', timer });
      else observer.record(now(), name, { type: 'timerSet', timer, deadline });
    },
    get observe() {
      return observer.isOn ? observe : undefined;
    },
    get record() {
      return observer.isOn ? record : undefined;
    },
  };
}

/** Implements `ThreadContext.traceMessage`. The directory lists a remote actor by its server. */
export function traceCarried(
  observer: ThreadObserver,
  directory: Directory,
  type: 'send' | 'deliver',
  message: CarriedMessage,
): void {
  const idOf = (name: Address) => directory.idOf(splitAddress(name)?.server ?? name);
  const from = idOf(message.from);
  const to = idOf(message.to);
  if (from === undefined || to === undefined) return;
  const elsewhere = (splitAddress(message.from) ?? splitAddress(message.to))?.name ?? '';
  const ends = { message: message.number, from, to, elsewhere };
  const header = { ...ends, kind: 'custom', rpc: 'none', correlation: 0 } as const;
  if (type === 'send') observer.sent(header, message.payload);
  else observer.delivered(header, message.payload);
}
