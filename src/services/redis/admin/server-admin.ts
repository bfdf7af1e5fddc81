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
import { surveyShards } from '../../../store/topology/shard-survey.js';
import type { ShardedTopology } from '../../../store/topology/sharded-topology.js';
import { parseAdminRequest, WITH_WARNINGS } from './admin-request.js';
import { BackupDownloads } from './backup-download.js';
import { groupStatus, statusReader, surveyGroup } from './group-status.js';

export class ServerAdmin {
  readonly #store: Store<ShardedTopology>;
  readonly #openPort: (gid: GroupId) => Promise<void>;
  readonly #downloads: BackupDownloads;

  /** `openPort` opens a port for a group if each group has its own. */
  constructor(
    store: Store<ShardedTopology>,
    openPort = async (_gid: GroupId): Promise<void> => {},
  ) {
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
    const warnings: string[] = [];
    const admin = this.#store.admin({ idempotent: true, onWarning: (it) => warnings.push(it) });
    switch (request.verb) {
      case 'query':
        return JSON.stringify(await this.#query(request.number));
      case 'servers':
        return JSON.stringify(await this.#store.admin({}).servers());
      case 'status':
        return JSON.stringify(await this.#status());
      case 'backup':
        throw usage("the server writes no files for a client: run 'conclave admin backup FILE'");
      case 'stop':
        warnings.push(...this.#store.topology.warningsOfStop());
        // The reply to this command is sent first.
        setImmediate(() => void this.#store.close().catch(() => {}));
        break;
      case 'join':
        // Open the ports first, because clients are redirected as soon as a group owns a slot.
        for (const { gid } of request.groups) await this.#openPort(gid);
        await admin.join(request.groups);
        break;
      case 'change':
        await request.apply(admin);
    }
    return wantsWarnings && warnings.length > 0 ? JSON.stringify(warnings) : 'OK';
  }

  /** The fields that the Redis thread adds to its own status, whose groups have not left. */
  async #status(): Promise<object> {
    const { topology, replicas } = this.#store;
    const leaving = topology.groups
      .filter(({ state }) => state === 'leaving')
      .map((group) => surveyGroup(group, undefined, statusReader(replicas)).then(groupStatus));
    const [survey, leavingGroups] = await Promise.all([
      surveyShards(topology),
      Promise.all(leaving),
    ]);
    return { ...topology.summary(), ...survey, ...(leaving.length > 0 && { leavingGroups }) };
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
