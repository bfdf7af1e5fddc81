/**
 * The labs' network between servers and clerks, with per-link enabling and three global switches.
 * The harness's own queries bypass it.
 */
import type { Address } from '../../../actors/ports.js';
import type { LabSettings } from '../../runtime/router/link-settings.js';
import type { Network } from '../../runtime/router/network.js';

/** The network recognizes a reply by its kind. A new kind would change the servers' wire format. */
export const KINDS = { request: 'custom', reply: 'appendResult' } as const;

export class LabNetwork {
  readonly #network: Network;
  readonly #ends: Address[] = [];
  #lab: LabSettings;

  constructor(network: Network, lab: LabSettings) {
    this.#network = network;
    this.#lab = lab;
  }

  /** From now on its links to all others that were added, and to itself, are of the labs' kind. */
  add(name: Address): void {
    this.#ends.push(name);
    for (const other of this.#ends) {
      this.#set(name, other);
      this.#set(other, name);
    }
  }

  /** The labs' `setunreliable(false)`, `setlongreordering(true)`, `LongDelays(true)`. */
  switch(changes: Partial<LabSettings>): void {
    this.#lab = { ...this.#lab, ...changes };
    for (const from of this.#ends) for (const to of this.#ends) this.#set(from, to);
  }

  /** One direction. */
  enable(from: Address, to: Address, isUp: boolean): void {
    if (isUp) this.#network.mend(from, to);
    else this.#network.cut(from, to);
  }

  #set(from: Address, to: Address): void {
    this.#network.setLink(from, to, { lab: this.#lab });
  }
}
