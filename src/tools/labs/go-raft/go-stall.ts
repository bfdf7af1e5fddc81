/** Explains a test that has stalled, by the goroutines that are blocked at its end. */
import type { Micros } from '../../../../actors/ports.js';
import { waitLines } from '../go/traceback.js';
import type { GoServer } from './go-server.js';

type Servers = readonly (readonly [name: string, server: GoServer])[];

/** A server may hold its lock during a short sleep, so a shorter wait means nothing. */
const BLOCKED_MICROS = 1_000_000;
const PLACES_SHOWN = 10;

export function blockedText({ blockedSince }: GoServer, now: Micros): string | undefined {
  if (blockedSince === undefined || now - blockedSince < BLOCKED_MICROS) return undefined;
  return `GetState has not returned for ${Math.floor((now - blockedSince) / 1e6)} s`;
}

/** Continues the message of a failed check. It is empty if no server is blocked. */
export function blockedHint(servers: Servers, now: Micros): string {
  const [name, server] = servers.find(([, it]) => blockedText(it, now)) ?? [];
  return server ? `. ${name} may be in a deadlock: ${blockedText(server, now)}` : '';
}

/** Lists the goroutines of the server that is most clearly blocked, if there is one. */
export function stallLines(servers: Servers, now: Micros): string[] {
  const suspects = servers.flatMap(([name, server]) => {
    const goroutines = server.goroutines();
    const reasons = [
      blockedText(server, now),
      goroutines.some(({ activity }) => activity.isBlocked) && 'some are blocked',
      !server.hasTimer && 'none waits for a timer',
    ];
    const rank = reasons.findIndex(Boolean);
    return rank < 0 ? [] : { name, goroutines, rank, reason: reasons[rank] };
  });
  const [first, ...others] = suspects.sort((a, b) => a.rank - b.rank);
  if (first === undefined) return [];
  const alike = others.filter(({ rank }) => rank === first.rank).map(({ name }) => name);
  const also = alike.length === 0 ? '' : `, as on ${alike.join(' and ')}`;
  const places = waitLines(first.goroutines);
  const hidden = places.splice(PLACES_SHOWN).length;
  return [
    `The goroutines of ${first.name} (${first.reason}${also}):`,
    ...places.map((place) => `  ${place}`),
    ...(hidden === 0 ? [] : [`  and at ${hidden} more places`]),
  ];
}
