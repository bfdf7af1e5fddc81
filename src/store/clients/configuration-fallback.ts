/**
 * Lets clients find the groups while the controller has no reachable leader. Each server keeps the
 * controller's latest reply to the query for the newest shard configuration, and answers that query
 * itself during the outage. An outdated configuration is safe, because a group rejects requests for
 * a shard that it does not own.
 */
import { encodeQueries } from '../../../actors/rsm/wire.js';
import { encodeQuery, NEWEST } from '../../../actors/shards/controller-commands.js';

/** Returns the stored reply while the controller is unserved, and undefined otherwise. */
export type ConfigurationFallback = () => Uint8Array | undefined;

const QUERY = encodeQueries([encodeQuery(NEWEST)]).slice();

/** Returns the reply to a message for the controller, if the fallback can answer that message. */
export function fallbackReply(
  fallback: ConfigurationFallback | undefined,
  payload: () => Uint8Array,
): Uint8Array | undefined {
  const reply = fallback?.();
  if (reply === undefined) return undefined;
  const bytes = payload();
  const isQuery = bytes.length === QUERY.length && QUERY.every((byte, at) => byte === bytes[at]);
  return isQuery ? reply : undefined;
}
