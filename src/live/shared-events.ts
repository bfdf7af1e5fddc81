/**
 * The events of one server as a page of the whole cluster has them: of replicas and Redis ports,
 * by names that are the same everywhere. Pure.
 *
 * A message between servers is two messages, one to the sender's gateway and one from the
 * receiver's. The second is kept: what is shown to arrive has arrived. The first is kept, as lost,
 * only while the receiver's server is out of reach.
 */
import type { Address } from '../../actors/ports.js';
import { splitAddress } from '../router/server-address.js';
import type { UnplacedEvent } from '../trace/event-ring.js';
import { isReplicaOfStore } from '../viz/model/groups.js';

export interface Viewpoint {
  /** This server, `@a`, and those that it does not reach. */
  readonly own: Address;
  readonly away: readonly Address[];
  /** All replicas, as the layout has them: without a server where the store began on one. */
  readonly nodes: readonly Address[];
  /** The name of the Redis port on each server. */
  readonly port: Address;
}

export function sharedEvents(event: UnplacedEvent, view: Viewpoint): readonly UnplacedEvent[] {
  if (event.type !== 'send' && event.type !== 'deliver' && event.type !== 'drop') {
    return event.type === 'gap' || isReplicaOfStore(event.actor) ? [event] : [];
  }
  const [from, to] = [sharedName(event.from, view), sharedName(event.to, view)];
  if (from === undefined || to === undefined || event.kind.startsWith('raftAdmin')) return [];
  if (!isReplicaOfStore(from) && !isReplicaOfStore(to)) return [];
  const named = { ...event, from, to, actor: event.actor === event.from ? from : to };
  const server = splitAddress(event.to)?.server ?? view.own;
  if (server === view.own) return [named];
  if (named.type !== 'send' || !view.away.includes(server)) return [];
  const { payload: _, ...fields } = named;
  return [named, { ...fields, type: 'drop', reason: 'gone' }];
}

/** Undefined: it keeps house, and is not shown. */
function sharedName(address: Address, { own, nodes, port }: Viewpoint): Address | undefined {
  const { name, server } = splitAddress(address) ?? { name: address, server: own };
  if (nodes.includes(name)) return name;
  return name === port || nodes.includes(name + server) ? name + server : undefined;
}
