/**
 * How a simulation runs a family: as a single partition, which has the family's name. Crashes and
 * cuts therefore apply to the whole family, as `kill` and `network` do on threads.
 */
import type { Address, Envelope } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { nodesOf } from '../../runtime/xstate/internals.js';
import type { SystemActor, SystemDefinition, SystemFamily } from '../../services/system/define.js';
import { machinesOf } from '../../services/system/logics.js';
import {
  hashOf,
  replyAddress,
  type SystemNames,
  threadNames,
} from '../../services/system/messaging/addresses.js';
import { RESTORED, type Route, routeOf } from '../../services/system/messaging/messages.js';
import { keepsDeadlines } from '../../services/system/storage/records.js';
import type { LaneOf } from '../sim/wire.js';

/** The messages of a link to or from a family are spread over this many lanes. */
const LANES = 16;

/** Returns the named actors and the families, which are the simulator's actors. */
export function specsOf({ actors, families }: SystemDefinition): Map<string, SystemActor> {
  return new Map([...Object.entries(actors), ...Object.entries(families ?? {})]);
}

export function isFamily({ families = {} }: SystemDefinition, name: string): boolean {
  return Object.hasOwn(families, name);
}

export function simulatedNames(system: SystemDefinition): SystemNames {
  return { ...threadNames(system, ''), partitionOf: (family) => family };
}

/** Returns the simulator's actor that runs a named actor or a member. */
export function actorOf(address: Address): Address {
  return address.split('#', 1)[0] as Address;
}

/** Returns the sender and the receiver of a message, as the machines name them. */
export function endsOf(envelope: Envelope): Route {
  const { payload, rpc, correlation } = envelope;
  const { from, to } = routeOf(payload) ?? envelope;
  if (rpc === 'request') return { from: replyAddress(envelope, ''), to };
  return { from, to: rpc === 'reply' ? `${envelope.to}#${correlation}` : to };
}

/** On threads, messages to two members can overtake each other. Only each pair keeps its order. */
export const laneOf: LaneOf = (_from, _to, _kind, payload) => {
  const route = routeOf(payload);
  return route === undefined ? 0 : hashOf(`${route.from}\n${route.to}`) % LANES;
};

/** See `PartitionHost.evictsEarly`. Half of the members that could be evicted in a turn are. */
export function earlyEviction(random: Prng): () => boolean {
  return () => random.bernoulli(1, 2);
}

/** Whether the restart event or an overdue timer may change or remove the stored state. */
export function hasRestartSteps(spec: SystemFamily, timerCount: number): boolean {
  const { machine, expireAfterMs } = spec;
  if ((keepsDeadlines(spec) && timerCount > 0) || expireAfterMs !== undefined) return true;
  const states = machinesOf(machine).flatMap((it) => [...nodesOf(it).values()]);
  return states.some((it) => it.transitions.has(RESTORED));
}
