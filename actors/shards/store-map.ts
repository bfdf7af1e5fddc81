/**
 * A client's cache of the two newest configurations that it has seen. The older one still has the
 * addresses of groups that have just left. The cache is refreshed when a shard cannot be found,
 * with one query at a time and a pause between queries.
 */
import {
  type GroupId,
  NO_GROUP,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import type { Address } from '../ports.js';
import type { RsmClient } from '../rsm/client.js';
import type { Outcome } from '../rsm/requests.js';
import { decodeFound, encodeQuery, NEWEST } from './controller-commands.js';

export interface StoreMapHost {
  readonly controller: Pick<RsmClient, 'ask'>;
  /** Calls `over` when the controller may be queried again. */
  pause(over: () => void): void;
  /** Called after the controller has replied. */
  learned(): void;
  /** Whether a request is still waiting for a shard with an unknown owner. */
  isWanted(): boolean;
}

export class StoreMap {
  readonly #host: StoreMapHost;
  #newest: ShardConfiguration | undefined;
  #before: ShardConfiguration | undefined;
  #isAsking = false;
  #isPausing = false;
  #isRefreshWanted = false;

  constructor(host: StoreMapHost) {
    this.#host = host;
  }

  /** The newest known configuration. */
  get configuration(): ShardConfiguration | undefined {
    return this.#newest;
  }

  ownerOf(shard: Shard): GroupId {
    return this.#newest?.owners[shard] ?? NO_GROUP;
  }

  /** The group's replica addresses, or undefined if they are unknown. */
  nodesOf(gid: GroupId): readonly Address[] | undefined {
    for (const configuration of [this.#newest, this.#before]) {
      const group = configuration?.groups.find((it) => it.gid === gid);
      if (group !== undefined) return group.servers;
    }
    return undefined;
  }

  refresh(): void {
    this.#isRefreshWanted = true;
    if (this.#isAsking || this.#isPausing) return;
    this.#isAsking = true;
    this.#isRefreshWanted = false;
    this.#host.controller.ask('read', encodeQuery(NEWEST), (outcome) => this.#learn(outcome));
  }

  #learn(outcome: Outcome): void {
    this.#isAsking = false;
    if (!outcome.ok && outcome.error === 'closed') return;
    this.#isPausing = true;
    this.#host.pause(() => {
      this.#isPausing = false;
      if (this.#isRefreshWanted || this.#host.isWanted()) this.refresh();
    });
    const found = outcome.ok ? decodeFound(outcome.result) : undefined;
    if (found?.ok !== true) return;
    const { configuration } = found;
    if (configuration.number > (this.#newest?.number ?? -1)) {
      this.#before = this.#newest;
      this.#newest = configuration;
    }
    this.#host.learned();
  }
}
