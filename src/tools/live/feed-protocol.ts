/** The JSON messages with which the visualizer's server polls the other servers. */
import type { Micros } from '../../../actors/ports.js';
import type { UnplacedEvent } from '../../runtime/trace/event-ring.js';
import type { SimAction } from '../sim/actions.js';

/** The name of the endpoint that answers on each server. */
export const FEED = 'page-feed';

export type FeedRequest =
  /** Asks for the events since the last request. A new session first gets every actor's state. */
  | { readonly type: 'events'; readonly session: string }
  | { readonly type: 'do'; readonly action: SimAction };

export interface FeedAnswer {
  /** The current time on the replying server's clock, which the events also use. */
  readonly now: Micros;
  readonly events: readonly UnplacedEvent[];
  readonly error?: string;
}

export function encodeFeed(message: FeedRequest | FeedAnswer): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(message));
}

export function decodeFeed<Message extends FeedRequest | FeedAnswer>(bytes: Uint8Array): Message {
  return JSON.parse(new TextDecoder().decode(bytes)) as Message;
}
