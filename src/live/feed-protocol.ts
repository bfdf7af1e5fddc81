/** What the server with a page asks of each server, and is answered: JSON. */
import type { Micros } from '../../actors/ports.js';
import type { SimAction } from '../sim/actions.js';
import type { UnplacedEvent } from '../trace/event-ring.js';

/** The endpoint that answers has this name on each server. */
export const FEED = 'page-feed';

export type FeedRequest =
  /** What has happened since the last request; a new session is first told what the actors are. */
  | { readonly type: 'events'; readonly session: string }
  | { readonly type: 'do'; readonly action: SimAction };

export interface FeedAnswer {
  /** By the clock of who answers, as the events are. */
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
