/** Tracks the servers of a multi-server store: their actors, and when each was reachable. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { splitAddress } from '../../../runtime/router/server-address.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { Track } from './track.js';

export type ServerEvent = Extract<TraceEvent, { type: 'server' }>;

export class Servers {
  readonly #reach = new Map<string, Track<boolean>>();
  readonly #serverByActor = new Map<Address, string>();

  /** The server names in order of first appearance. Empty for a single-process system. */
  get names(): readonly string[] {
    return [...this.#reach.keys()];
  }

  /** Records a server event. Returns a description if the server's reachability changed. */
  note({ actor, isReached, actors }: ServerEvent, position: number): string | undefined {
    const server = actor.slice(1);
    for (const name of actors) this.#serverByActor.set(name, server);
    const track = getOrAdd(this.#reach, server, () => new Track());
    const isNews = track.last === !isReached;
    track.set(position, isReached);
    return isNews ? `server ${server} is ${isReached ? 'back' : 'unreachable'}` : undefined;
  }

  serverOf(name: Address): string | undefined {
    return this.#serverByActor.get(name) ?? splitAddress(name)?.server.slice(1);
  }

  isUnreachable(server: string | undefined, position: number): boolean {
    return this.#reach.get(server ?? '')?.at(position) === false;
  }

  drop(count: number): void {
    for (const track of this.#reach.values()) track.drop(count);
  }
}
