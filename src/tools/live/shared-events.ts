/**
 * Converts one server's events for the cluster-wide view. It keeps only the events of replicas and
 * front ends, and gives these actors names that are the same on every server. The functions are
 * pure.
 *
 * A message between servers is recorded twice: from the sender to its gateway, and from the other
 * server's gateway to the receiver. Normally only the second record is kept, so that only real
 * deliveries are shown. While the receiver's server is unreachable, the first record is kept and
 * shown as a lost message.
 */
import type { Address } from '../../../actors/ports.js';
import { splitAddress } from '../../runtime/router/server-address.js';
import type { UnplacedEvent } from '../../runtime/trace/event-ring.js';
import { isReplicaOfStore } from '../viz/model/groups.js';

export interface Viewpoint {
  /** This server's address, such as `@a`. `away` lists the servers that it cannot reach. */
  readonly own: Address;
  readonly away: readonly Address[];
  /**
   * All replica names in the layout. They have no server suffix if the store began on one server.
   */
  readonly nodes: readonly Address[];
  /** The name of each server's front end: the Redis endpoint, or the relay for remote clients. */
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

/** Returns the cluster-wide name, or undefined for an internal actor that is not shown. */
function sharedName(address: Address, { own, nodes, port }: Viewpoint): Address | undefined {
  const { name, server } = splitAddress(address) ?? { name: address, server: own };
  if (nodes.includes(name)) return name;
  return name === port || nodes.includes(name + server) ? name + server : undefined;
}
