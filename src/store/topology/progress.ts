/** Queries the controller and the groups, and waits for configurations to complete. */

import {
  type ControllerProgress,
  decodeFound,
  decodeProgress,
  encodeProgressQuery,
  encodeQuery,
  NEWEST,
} from '../../../actors/shards/controller-commands.js';
import {
  decodeGroupStatus,
  encodeStatusQuery,
  encodeUsageQuery,
  type GroupStatus,
} from '../../../actors/shards/group-commands.js';
import type { GroupId, ShardConfiguration } from '../../../machines/shards/configuration.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { performance, sleep } from '../../runtime/support/timers.js';
import type { RsmEndpoint } from '../clients/rsm-endpoint.js';
import type { ShardEndpoint } from '../clients/shard-endpoint.js';

const AGAIN_MS = 10;

/** @internal */
export class ProgressClient {
  readonly #client: ShardEndpoint;
  readonly #makeClient: (nodes: readonly string[]) => RsmEndpoint;
  readonly #groups = new Map<GroupId, RsmEndpoint>();

  /** `makeClient` creates a client for one group. */
  constructor(client: ShardEndpoint, makeClient: (nodes: readonly string[]) => RsmEndpoint) {
    this.#client = client;
    this.#makeClient = makeClient;
  }

  now(timeoutMs?: number): Promise<ControllerProgress> {
    const query = encodeProgressQuery();
    return this.#client.controller.result('read', query, decodeProgress, timeoutMs);
  }

  /** Fetches a configuration, by default the newest. */
  async configuration(number = NEWEST, timeoutMs?: number): Promise<ShardConfiguration> {
    const query = encodeQuery(number);
    const found = await this.#client.controller.result('read', query, decodeFound, timeoutMs);
    if (found.ok) return found.configuration;
    throw new ConclaveError('INPUT', `configuration ${number}: ${found.detail}`);
  }

  /**
   * Waits until all shard moves up to configuration `number` (default: the newest) have finished.
   * Rejects with `TIMEOUT`.
   */
  async complete(number?: number, timeoutMs?: number): Promise<void> {
    const startedMs = performance.now();
    for (;;) {
      const { newest, complete } = await this.now(timeoutMs);
      if (complete >= (number ?? newest)) return;
      if (timeoutMs !== undefined && performance.now() > startedMs + timeoutMs) {
        const message = `configuration ${number ?? newest} is not complete after ${timeoutMs} ms`;
        throw new ConclaveError('TIMEOUT', `${message}; the shard moves continue`);
      }
      await sleep(AGAIN_MS);
    }
  }

  /** Returns the client for a group, and points it at `nodes`. */
  clientOf(gid: GroupId, nodes: readonly string[]): RsmEndpoint {
    const client = this.#groups.get(gid) ?? this.#makeClient(nodes);
    this.#groups.set(gid, client);
    client.moveTo(nodes);
    return client;
  }

  /** Reads a group's status linearizably. */
  group(gid: GroupId, nodes: readonly string[], timeoutMs?: number): Promise<GroupStatus> {
    const client = this.clientOf(gid, nodes);
    return client.result('read', encodeStatusQuery(), decodeGroupStatus, timeoutMs);
  }

  /** Like `group`, with the sizes and rates of the shards if the group's leader reports them. */
  usage(gid: GroupId, nodes: readonly string[], timeoutMs?: number): Promise<GroupStatus> {
    const client = this.clientOf(gid, nodes);
    return client.result('read', encodeUsageQuery(), decodeGroupStatus, timeoutMs);
  }

  close(): void {
    for (const client of this.#groups.values()) client.close();
    this.#groups.clear();
  }
}
