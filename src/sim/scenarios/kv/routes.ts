/**
 * S51: a client sends to the node that replied last, or to the leader that this node names. It
 * switches node only after a timeout or a rejection. Each batch is either in flight or waiting for
 * the backoff to end (thesis §6.2).
 */
import type { Address } from '../../../../actors/ports.js';
import type { RsmClient } from '../../../../actors/rsm/client.js';
import { decodeAnswer } from '../../../../actors/rsm/wire.js';

/** How a request has ended: without `payload` in silence. */
export interface Ending {
  readonly from: Address;
  readonly payload?: Uint8Array | undefined;
}

/** `tell` tells the client of it. What is wrong then, or undefined. */
export function checkRoute(
  client: RsmClient,
  { from, payload }: Ending,
  tell: () => void,
): string | undefined {
  const was = client.state.context;
  tell();
  const is = client.state.context;
  const known = is.out.length + is.backlog.length;
  if (known !== client.openCount) return `has ${client.openCount} batches, and sees to ${known}`;
  // An answer for which nobody waits any more.
  if (payload !== undefined && is === was) return undefined;
  const answer = payload && decodeAnswer(payload);
  const named = answer !== undefined && 'leader' in answer ? answer.leader : null;
  let isRight: boolean;
  if (answer?.status === 'done' || answer?.status === 'expired') {
    isRight = is.misses === 0 && is.target === (is.nodes.includes(from) ? from : was.target);
  } else if (from !== was.target) isRight = is.target === was.target;
  else if (named !== null && named !== from)
    isRight = is.target === named || is.target.startsWith(`${named}@`);
  else isRight = is.nodes.includes(is.target) && (is.target !== from || is.nodes.length === 1);
  const heard = `${answer?.status ?? 'nothing'} from ${from}`;
  return isRight ? undefined : `asked ${was.target}, heard ${heard}, and asks ${is.target}`;
}
