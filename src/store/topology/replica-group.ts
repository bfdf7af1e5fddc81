/**
 * Runs one unsharded group of replicas. Replicas and clients share one network, so injected faults
 * affect both.
 */

import { signalOf } from '../../runtime/support/aborted.js';
import { RsmEndpoint } from '../clients/rsm-endpoint.js';
import {
  type CapacityOptions,
  type Content,
  nodeNames,
  REPLICAS,
  type ReplicaGroupOptions,
} from '../replicas/options.js';
import { asItsCause, Replicas } from '../replicas/replicas.js';
import { SingleGroupLayout } from './group-layout.js';

/**
 * Resolves when all replicas have booted, without waiting for an election. Replicas with corrupt
 * data are skipped as long as a majority remains. Rejects with the errors of `Replicas.open` and
 * `ActorSystem.spawn`.
 */
export async function startGroup(
  content: Content,
  given: ReplicaGroupOptions & CapacityOptions,
): Promise<Replicas> {
  const names = nodeNames(given.replicas ?? REPLICAS);
  const signal = signalOf(given);
  const replicas = await Replicas.open(given, () => {
    return new SingleGroupLayout(given.dataDir, names, content.name);
  });
  const { nodes, founders } = replicas.layout;
  try {
    const thread = signal && { signal };
    await replicas.waitForBoot(nodes.map((it) => replicas.spawn(it, founders, content, thread)));
    return replicas;
  } catch (error) {
    await replicas.close();
    throw asItsCause(error);
  }
}

/**
 * Creates a client of one group in this thread, with its own endpoint. The store's own clients
 * have a `name`, and the metrics do not count their requests.
 */
export function groupClient(
  replicas: Replicas,
  nodes = replicas.layout.nodes,
  name?: string,
): RsmEndpoint {
  const { system, isDead, rsm } = replicas;
  const requestEnded = name === undefined ? replicas.health.requestEnded : undefined;
  const options = { nodes, sessionTtlMicros: rsm.sessionTtlMicros, isDead, requestEnded };
  const endpoint = system.endpoint(name ?? replicas.nextName('client'));
  const client = new RsmEndpoint(endpoint, () => system.now(), options);
  replicas.addDeathListener(client);
  return client;
}
