/**
 * `conclave/actors`: the building blocks of an actor. `defineActor` connects a machine to ports. A
 * host (an `ActorSystem` on threads, or the simulator) creates an `Actor` from that and runs it.
 */
export { Actor, type ActorHost, type Observation } from './actor.js';
export {
  type ActorBehaviour,
  type ActorDefinition,
  defineActor,
  type EffectTable,
} from './define-actor.js';
export { MESSAGE_KINDS, type MessageKind } from './message-kinds.js';
export type * from './ports.js';
