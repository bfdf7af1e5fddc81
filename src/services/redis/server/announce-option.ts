/** Parses the `announce` option: the address that the server advertises to clients. */
import { parsePlace } from '../../../runtime/gateway/place.js';
import type { Announced } from '../cluster/announced.js';

const ANYWHERE = new Set(['0.0.0.0', '::']);

/**
 * `text` is the option's value, `HOST[:PORT]`. `place` is the address at which other servers reach
 * this one. In a cluster the advertised host must be fixed, because other servers pass it on to
 * their clients. Throws `USAGE` if `text` is invalid.
 */
export function announcedAs(
  text: string | undefined,
  host: string,
  place: string | undefined,
): Announced {
  if (text !== undefined) return parsePlace(text, 0);
  if (place === undefined) return { host: undefined, port: 0 };
  return { host: ANYWHERE.has(host) ? parsePlace(place).host : host, port: 0 };
}
