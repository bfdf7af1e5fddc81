/** Tracks the faults of the network's links at each position of a run. */
import type { Address } from '../../../../actors/ports.js';
import type { Network } from '../../../runtime/router/network.js';
import { Track } from './track.js';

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

export class Links {
  readonly #track = new Track<readonly LinkView[]>();
  #changes = -1;

  /** Records the network's link faults if they have changed since the last call. */
  look(network: Network, names: readonly Address[], position: number): void {
    if (network.changes === this.#changes) return;
    this.#changes = network.changes;
    const views: LinkView[] = [];
    for (const from of names) {
      for (const to of names) if (from !== to) push(views, viewOf(network, from, to));
    }
    this.#track.set(position, views);
  }

  /** Records link faults that were computed elsewhere, effective from `position`. */
  note(views: readonly LinkView[], position: number): void {
    this.#track.set(position, views);
  }

  /** Discards the first `count` positions. */
  drop(count: number): void {
    this.#track.drop(count);
  }

  at(position: number): readonly LinkView[] {
    return this.#track.at(position) ?? [];
  }

  truncate(length: number): void {
    this.#track.truncate(length);
    this.#changes = -1;
  }
}

function push(views: LinkView[], view: LinkView | undefined): void {
  if (view !== undefined) views.push(view);
}

function viewOf(network: Network, from: Address, to: Address): LinkView | undefined {
  const isCut = !network.isUp(from, to);
  const { dropPpm, delay } = network.link(from, to);
  const delayMicros = delay.kind === 'constant' ? delay.micros : 0;
  if (!isCut && dropPpm === 0 && delayMicros === 0) return undefined;
  return { from, to, isCut, dropPpm, delayMicros };
}
