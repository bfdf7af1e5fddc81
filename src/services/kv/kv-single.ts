/** The unreplicated key/value server. It runs the same state machine without Raft. */
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { LockNotifier } from '../../../actors/kv/lock-notifier.js';
import { singleActor, singlePorts } from '../../../actors/rsm/single-actor.js';
import type { ActorBinding } from '../../runtime/host/binding.js';

export interface SingleInput {
  readonly sessionTtlMicros: number;
  readonly epochMicros: number;
}

/** The `BindingFactory` of the server. */
export function actor(input: unknown): ActorBinding {
  const notifier = new LockNotifier();
  notifier.startPublishing();
  const perform: typeof singleActor.perform = {
    ...singleActor.perform,
    execute: (effect, ports) => {
      singleActor.perform.execute(effect, ports);
      notifier.begin(ports.router);
      notifier.flush();
    },
  };
  return {
    definition: { ...singleActor, perform },
    ports: () => singlePorts(new KvMachine({ notify: notifier.notify }), input as SingleInput),
  };
}
