/** The digest of an event that may hold references to actors, or the objects in `constants`. */
import { eventDigestOf as digestOf } from '../../../runtime/support/event-digest.js';
import { addressOf } from './address.js';
import type { Constants } from './constants.js';

/** Shards store the results, so those must never change. */
export function eventDigestOf(event: unknown, constants: Constants): number {
  return digestOf(event, (value, describe) => {
    const name = constants.nameOf(value);
    if (name !== undefined) return `constant ${name}`;
    const address = addressOf(value);
    return address && `actor ${address.actor} ${describe(address.key)}`;
  });
}
