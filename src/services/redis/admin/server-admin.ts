/** Runs admin commands on the main thread. Each resolves when its change is complete. */

import {
  type GroupId,
  type ShardConfiguration,
  shardsOf,
} from '../../../../machines/shards/configuration.js';
import { warningsOfStop } from '../../../../machines/topology/fault-tolerance.js';
import { usage } from '../../../runtime/support/errors.js';
import { subjectOf, takeBackup } from '../../../store/backup/take-backup.js';
import type { Peers } from '../../../store/topology/peers.js';
import { ALONE, type ShardAdmin } from '../../../store/topology/shard-admin.js';
import type { ShardedSystem } from '../../../store/topology/sharded-system.js';
import {
  type AdminRequest,
  type JoiningGroup,
  parseAdminRequest,
  WITH_WARNINGS,
} from './admin-request.js';
import { BackupDownloads } from './backup-download.js';

export interface ServerOwner {
  /** Opens a port for the group if each group has its own. Otherwise does nothing. */
  openPort(gid: GroupId): Promise<void>;
  /** Stops the server after the reply to the current command has been sent. */
  stopSoon(): void;
}

export class ServerAdmin {
  readonly #store: ShardedSystem;
  readonly #owner: ServerOwner;
  readonly #downloads: BackupDownloads;

  constructor(store: ShardedSystem, owner: ServerOwner) {
    this.#store = store;
    this.#owner = owner;
    this.#downloads = new BackupDownloads(() => takeBackup(subjectOf(store.replicas, store)));
  }

  /** Resolves with `OK` or a JSON document. Rejects with `USAGE` or an error of `ShardAdmin`. */
  async execute(words: readonly string[]): Promise<string> {
    const download = this.#downloads.execute(words);
    if (download !== undefined) return download;
    const wantsWarnings = words[0] === WITH_WARNINGS;
    const request = parseAdminRequest(words.slice(wantsWarnings ? 1 : 0));
    if (request.verb === 'query') return JSON.stringify(await this.#query(request.number));
    if (request.verb === 'servers') return JSON.stringify(await this.#fleet.measure());
    if (request.verb === 'status') return JSON.stringify(this.#status());
    const warnings: string[] = [];
    await this.#change(request, (warning) => warnings.push(warning));
    return wantsWarnings && warnings.length > 0 ? JSON.stringify(warnings) : 'OK';
  }

  async #change(
    request: Exclude<AdminRequest, { verb: 'query' | 'servers' }>,
    onWarning: (message: string) => void,
  ): Promise<void> {
    const admin = this.#store.adminWith({ idempotent: true, onWarning });
    switch (request.verb) {
      case 'status':
        return;
      case 'backup':
        throw usage("the server writes no files for a client: run 'conclave admin backup FILE'");
      case 'stop':
        for (const warning of this.#warningsOfStop()) onWarning(warning);
        this.#owner.stopSoon();
        return;
      case 'join':
        return this.#join(admin, request.groups);
      case 'leave':
        return admin.leave(request.gids);
      case 'move':
        return admin.move(request.shards, request.gid);
      case 'transfer':
        return admin.transfer(request.gid, request.node);
      case 'add-replica':
        await admin.addReplica(request.gid, { count: request.count });
        return;
      case 'remove-replica':
        return admin.removeReplica(request.gid, request.node);
      case 'snapshot':
        return admin.snapshot(request.gid);
      case 'drain':
        return admin.drain(request.server);
      case 'undrain':
        return admin.undrain(request.server);
      case 'remove':
        return admin.remove(request.server);
      case 'replace':
        return admin.replace(request.server, request.by);
      case 'finish-upgrade':
        return admin.finishUpgrade(request.without);
    }
  }

  /** The status fields that only the main thread knows. The Redis thread adds the rest. */
  #status(): object {
    const { lostShards = [] } = this.#store.placement.current.damage ?? {};
    const unfinishedUpgrade = this.#store.upgrade?.whyUnfinished;
    return {
      clusterId: this.#store.cluster,
      conflict: this.#store.fleet?.conflict,
      clusterVersion: this.#store.system.clusterVersion,
      ...(unfinishedUpgrade !== undefined && { unfinishedUpgrade }),
      ...(lostShards.length > 0 && { lostShards }),
    };
  }

  #warningsOfStop(): readonly string[] {
    const { current, unreachable } = this.#store.placement;
    return warningsOfStop(current, this.#store.replicas.layout.server ?? '', unreachable);
  }

  get #fleet(): Peers {
    const { fleet } = this.#store;
    if (fleet !== undefined) return fleet;
    throw usage(ALONE);
  }

  /** Opens the ports first, because clients are redirected as soon as a group owns a slot. */
  async #join(admin: ShardAdmin, groups: readonly JoiningGroup[]): Promise<void> {
    for (const { gid } of groups) await this.#owner.openPort(gid);
    await admin.join(
      groups.map(({ gid, replicas }) => ({ gid, ...(replicas !== undefined && { replicas }) })),
    );
  }

  async #query(number: number | undefined): Promise<object> {
    const configuration = await this.#store.admin.query(number);
    const { complete } = await this.#store.progress.now();
    return documentOf(configuration, complete);
  }
}

function documentOf(configuration: ShardConfiguration, complete: number): object {
  const { number, groups } = configuration;
  return {
    number,
    isComplete: number <= complete,
    groups: groups.map(({ gid, servers, weight }) => ({
      group: gid,
      replicas: servers,
      weight,
      shards: shardsOf(configuration, gid),
    })),
  };
}
