/** Keeps the newest shard configuration on each server; see `configuration-fallback.ts`. */
import { encodeResults } from '../../../actors/rsm/wire.js';
import { decodeFound, encodeQuery, NEWEST } from '../../../actors/shards/controller-commands.js';
import type { GroupId } from '../../../machines/shards/configuration.js';
import type { BaseClient } from '../clients/base-client.js';

/** @internal */
export class ConfigurationCache {
  /** The controller's latest reply, encoded as a message. Undefined until the first one. */
  reply: Uint8Array | undefined;
  /** The group of each shard in that reply. */
  owners: readonly GroupId[] = [];
  readonly #controller: BaseClient;
  #state: 'idle' | 'fetching' | 'fetchingOutdated' = 'idle';

  constructor(controller: BaseClient) {
    this.#controller = controller;
  }

  /** Fetches the configuration. The request waits for as long as the controller is unserved. */
  refresh(): void {
    const isFetching = this.#state !== 'idle';
    this.#state = isFetching ? 'fetchingOutdated' : 'fetching';
    if (isFetching) return;
    this.#controller.requestWithin('read', encodeQuery(NEWEST), undefined, (outcome) => {
      if (!outcome.ok) return;
      this.reply = encodeResults([outcome.result]).slice();
      const found = decodeFound(outcome.result);
      if (found.ok) this.owners = found.configuration.owners;
      const isOutdated = this.#state === 'fetchingOutdated';
      this.#state = 'idle';
      if (isOutdated) this.refresh();
    });
  }
}
