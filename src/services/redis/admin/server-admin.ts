/** Runs admin commands on the main thread. Each resolves when its change is complete. */

import {
  type GroupId,
  type ShardConfiguration,
  shardsOf,
} from '../../../../machines/shards/configuration.js';
import { usage } from '../../../runtime/support/errors.js';
import { setImmediate } from '../../../runtime/support/timers.js';
import { takeBackup } from '../../../store/backup/take-backup.js';
import type { Store } from '../../../store/store.js';
import type { ShardAdmin } from '../../../store/topology/shard-admin.js';
import type { ShardedTopology } from '../../../store/topology/sharded-topology.js';
import {
  type AdminRequest,
  type JoiningGroup,
  parseAdminRequest,
  WITH_WARNINGS,
} from './admin-request.js';
import { BackupDownloads } from './backup-download.js';

export class ServerAdmin {
  readonly #store: Store<ShardedTopology>;
  readonly #openPort: (gid: GroupId) => Promise<void>;
  readonly #downloads: BackupDownloads;

  /** `openPort` opens a port for a group if each group has its own. */
  constructor(store: Store<ShardedTopology>, openPort: (gid: GroupId) => Promise<void>) {
    this.#store = store;
    this.#openPort = openPort;
    this.#downloads = new BackupDownloads(() => takeBackup(store.backupSubject));
  }

  /** Resolves with `OK` or a JSON document. Rejects with `USAGE` or an error of `ShardAdmin`. */
  async execute(words: readonly string[]): Promise<string> {
    const download = this.#downloads.execute(words);
    if (download !== undefined) return download;
    const wantsWarnings = words[0] === WITH_WARNINGS;
    const request = parseAdminRequest(words.slice(wantsWarnings ? 1 : 0));
    if (request.verb === 'query') return JSON.stringify(await this.#query(request.number));
    if (request.verb === 'servers') return JSON.stringify(await this.#store.admin({}).servers());
    if (request.verb === 'status') return JSON.stringify(this.#store.topology.summary());
    const warnings: string[] = [];
    await this.#change(request, (warning) => warnings.push(warning));
    return wantsWarnings && warnings.length > 0 ? JSON.stringify(warnings) : 'OK';
  }

  async #change(
    request: Exclude<AdminRequest, { verb: 'query' | 'servers' }>,
    onWarning: (message: string) => void,
  ): Promise<void> {
    const admin = this.#store.admin({ idempotent: true, onWarning });
    switch (request.verb) {
      case 'status':
        return;
      case 'backup':
        throw usage("the server writes no files for a client: run 'conclave admin backup FILE'");
      case 'stop':
        for (const warning of this.#store.topology.warningsOfStop()) onWarning(warning);
        // The reply to this command is sent first.
        setImmediate(() => void this.#store.close().catch(() => {}));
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

  /** Opens the ports first, because clients are redirected as soon as a group owns a slot. */
  async #join(admin: ShardAdmin, groups: readonly JoiningGroup[]): Promise<void> {
    for (const { gid } of groups) await this.#openPort(gid);
    await admin.join(
      groups.map(({ gid, replicas }) => ({ gid, ...(replicas !== undefined && { replicas }) })),
    );
  }

  async #query(number: number | undefined): Promise<object> {
    const configuration = await this.#store.admin({}).query(number);
    const { complete } = await this.#store.topology.progress.now();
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
