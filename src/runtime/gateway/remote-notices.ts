/** The wire format of the notices that a gateway forwards to other servers. */
import { array, count, MalformedMessage, text, unpack } from '../../../actors/codec/fields.js';
import { encode } from '../../../actors/codec/positional.js';
import type { Address, Envelope, Micros } from '../../../actors/ports.js';
import type { Notice } from '../host/notices.js';
import { splitAddress } from '../router/server-address.js';

/** The sender and receiver of a notice message. The gateways handle it, so it is not an actor. */
const GATEWAY = 'gateway';

/** Encodes a notice about an actor of this server. */
export function noticeMessage(notice: Notice): Envelope {
  const name = splitAddress(notice.node)?.name ?? notice.node;
  const payload = encode([notice.type, name, numberOf(notice)]);
  const header = { kind: 'notice', rpc: 'none', correlation: 0, incarnation: 1 } as const;
  return { ...header, from: GATEWAY, to: GATEWAY, payload };
}

function numberOf(notice: Notice): number {
  if (notice.type === 'elected') return notice.term;
  return notice.type === 'suspect' ? notice.silentMicros : 0;
}

/**
 * Decodes a notice from `server`, or returns undefined if it is malformed. A death on another
 * server is never certain here: the notice may have been delayed until after the actor's restart.
 */
export function readNotice(payload: Uint8Array, server: Address, now: Micros): Notice | undefined {
  try {
    const [type, name, number] = array(unpack(payload), 3);
    const node = text(name) + server;
    if (type === 'elected') return { type, node, term: count(number) };
    if (type === 'suspect') return { type, node, silentMicros: count(number) };
    return type === 'down' ? { type, node, at: now, isCertain: false } : undefined;
  } catch (error) {
    if (error instanceof MalformedMessage) return undefined;
    throw error;
  }
}
