/** Reads the faults of the simulated network's links. */
import type { Address } from '../../../../actors/ports.js';
import type { Network } from '../../../runtime/router/network.js';
import type { Flights } from './flights.js';

/** One direction of a link that has a fault. */
export interface LinkView {
  readonly from: Address;
  readonly to: Address;
  readonly isCut: boolean;
  /** Packet loss, in parts per million. */
  readonly dropPpm: number;
  /** The approximate injected delay, or 0 if there is none. */
  readonly delayMicros: number;
}

/** A loss setting for all links does not affect the reliable ones. */
export function hasEffect(link: LinkView, flights: Flights): boolean {
  return link.isCut || link.delayMicros > 0 || !flights.isReliable(link);
}

export function simulatedLinkFaults(network: Network, names: readonly Address[]): LinkView[] {
  return linksWithFaults(names, (from, to) => {
    const { dropPpm, delay } = network.link(from, to);
    const delayMicros = delay.kind === 'constant' ? delay.micros : 0;
    return { from, to, isCut: !network.isUp(from, to), dropPpm, delayMicros };
  });
}

/** Describes every link between the names, and returns those that have a fault. */
export function linksWithFaults(
  names: readonly Address[],
  viewOf: (from: Address, to: Address) => LinkView,
): LinkView[] {
  return names
    .flatMap((from) => names.filter((to) => to !== from).map((to) => viewOf(from, to)))
    .filter(({ isCut, dropPpm, delayMicros }) => isCut || dropPpm !== 0 || delayMicros !== 0);
}
