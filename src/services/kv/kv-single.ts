/** The unreplicated key/value server. It runs the same state machine without Raft. */
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { WatchPublisher } from '../../../actors/kv/watch-publisher.js';
import {
  expireUpTo,
  type SinglePorts,
  singleActor,
  singlePorts,
} from '../../../actors/rsm/single-actor.js';
import type { ActorBinding } from '../../runtime/host/binding.js';

export interface SingleInput {
  readonly sessionTtlMicros: number;
  readonly epochMicros: number;
}

/** A distant expiry is approached in steps, because a timer's delay is limited. */
const EXPIRY_TIMER_MICROS_MAX = 60_000_000;

/** The `BindingFactory` of the server. */
export function actor(input: unknown): ActorBinding {
  const publisher = new WatchPublisher();
  publisher.startPublishing();
  /** Does the work of a replica's leader: it notifies clients, and schedules the next expiry. */
  const settle = ({ router, timers, state }: SinglePorts): void => {
    publisher.begin(router);
    publisher.flush();
    publisher.drive(timers);
    const dueMicros = state.machine.dueMicros?.(0);
    if (dueMicros === undefined) return;
    const delayMicros = Math.max(0, dueMicros - state.timeMicros);
    timers.set('expiry', Math.min(delayMicros, EXPIRY_TIMER_MICROS_MAX));
  };
  const definition: typeof singleActor = {
    ...singleActor,
    receive: (inputs, turn, ports) => {
      for (const it of inputs) publisher.take(it);
      expireUpTo(ports.state, ports.epochMicros + turn.now);
      settle(ports);
      return singleActor.receive(inputs, turn, ports);
    },
    perform: {
      execute: (effect, ports) => {
        singleActor.perform.execute(effect, ports);
        settle(ports);
      },
      read: (effect, ports) => {
        singleActor.perform.read(effect, ports);
        settle(ports);
      },
    },
  };
  const options = { notify: publisher.notify, observer: publisher.observerOf(0) };
  return { definition, ports: () => singlePorts(new KvMachine(options), input as SingleInput) };
}
