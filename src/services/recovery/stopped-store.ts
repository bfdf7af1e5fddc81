/**
 * Reads the data directory of a stopped server into memory, and reports which data it lacks. The
 * result can be written as a backup.
 */

import { statSync } from 'node:fs';
import {
  CLUSTER_VERSION,
  type ClusterVersionSource,
  hasClusterVersion8,
} from '../../../actors/cluster-version.js';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { highestWatermarks, newestCopies } from '../../../actors/rsm/backup-protocol.js';
import { heldShards, watermarksOf } from '../../../actors/rsm/backup-source.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import type { ApplyContext, StateMachine } from '../../../actors/rsm/state-machine.js';
import type { CreateContent } from '../../../actors/shards/group-machine.js';
import { lastTerm } from '../../../machines/raft/log-metadata.js';
import { wrapGlobals } from '../../runtime/globals/sources.js';
import { hashModule } from '../../runtime/loader/module-hash.js';
import { actorPath } from '../../runtime/storage/directory/data-directory.js';
import { supportedVersionOf } from '../../runtime/storage/files/version-file.js';
import {
  ConclaveError,
  environmentCodeOf,
  messageOf,
  storageError,
  usage,
} from '../../runtime/support/errors.js';
import { unixMs } from '../../runtime/support/timers.js';
import { moduleUrl } from '../../runtime/support/user-module.js';
import { BackupEncoder, type BackupStream, USER_CONTENT } from '../../store/backup/backup-file.js';
import { clockWarnings } from '../../store/backup/pending-restore.js';
import { readStoreId } from '../../store/backup/store-id.js';
import { LastingSessions, StoppedReplica } from '../../store/replicas/stopped-replica.js';
import { readStoredLayout } from '../../store/stored-layout.js';
import { scriptEngine } from '../redis/script-engine.js';
import { RedisMachine } from '../redis/store/redis-machine.js';
import { CODE_TAG_BYTES } from '../replicated/code-name.js';
import { checkRecoveryCode, hasCodeRecord } from '../replicated/code-record.js';
import { loadStateMachine } from '../replicated/load-machine.js';
import { SeededMachine } from '../replicated/seeded-machine.js';
import { SystemTable } from '../system/cluster/table/table.js';

/**
 * The data that a stopped server has, and the data that it lacks.
 *
 * @example
 * await recover({ dataDir: './data', confirm: ({ missingShards }) => missingShards.length === 0 });
 */
export interface RecoveryReport {
  /** The kind of store, as in `BackupInfo`. */
  readonly content: string;
  readonly shards: number;
  /** The groups that this server has a usable replica of. */
  readonly groups: readonly {
    readonly gid: number;
    readonly replica: string;
    readonly lastIndex: number;
    /** The time of the replica's last entry, as ISO 8601. Later writes are lost. */
    readonly lastEntryAt: string;
  }[];
  /** The groups that this server has no usable replica of. */
  readonly missingGroups: readonly number[];
  /** The shards that this server has no copy of. They start empty. */
  readonly missingShards: readonly number[];
  /** The shards that were moving. Writes that the other group of the move accepted may be lost. */
  readonly movingShards: readonly number[];
  /** Other findings, such as corrupt files, as sentences for the operator. */
  readonly warnings: readonly string[];
}

export interface StoppedStore {
  readonly report: RecoveryReport;
  /** By default, the backup has the time of the store's last entry. */
  backup(createdMs?: number): BackupStream;
}

/** The caller must hold the directory's lock. Rejects with `USAGE`, `APP` or `DATA_CORRUPT`. */
export async function readStoppedStore(
  dataDir: string,
  stateMachine: string | URL | undefined,
  codeVersion: string | undefined,
): Promise<StoppedStore> {
  // A user's state machine must get the same times and random values as in its replicas.
  const unwrap = stateMachine === undefined ? undefined : wrapGlobals();
  return replayStore(dataDir, stateMachine, codeVersion).finally(unwrap);
}

async function replayStore(
  dataDir: string,
  stateMachine: string | URL | undefined,
  codeVersion: string | undefined,
): Promise<StoppedStore> {
  const warnings: string[] = [];
  const { description, groups, hadCode, machineOf } = readStoredLayout(dataDir, () => {
    if (stateMachine !== undefined || hasCodeRecord(dataDir)) return USER_CONTENT;
    warnings.push(
      'This old directory is read as a store. For startReplicated, add --state-machine.',
    );
    return 'kv';
  });
  const { content, shards } = description;
  let clusterVersion = supportedVersionOf(dataDir);
  const cluster = { clusterVersion: () => clusterVersion };
  const create = await contentFactory(dataDir, content, { stateMachine, hadCode, cluster });
  const hash = stateMachine && (await hashModule(moduleUrl(stateMachine)));
  if (hash) checkRecoveryCode(dataDir, hash, codeVersion);
  const found = groups.flatMap(({ gid, nodes }) => {
    const best = replayBest(dataDir, nodes, () => machineOf(gid, create), warnings);
    return best === undefined ? [] : [{ gid, ...best }];
  });
  const copies = newestCopies(found.flatMap(({ replicated }) => heldShards(replicated)));
  if (copies.size === 0) {
    const remedy = 'use the directory of another server, or restore a backup';
    const message = [`${dataDir} has no usable copy of any data: ${remedy}`, ...warnings];
    throw new ConclaveError('DATA_CORRUPT', message.join('\n'));
  }
  const numbers = Array.from({ length: shards }, (_, shard) => shard);
  const contents = numbers.map((shard) => {
    return (
      copies.get(shard)?.content ?? new Replicated(create(shard, shards), new LastingSessions())
    );
  });
  warnings.push(...reconnectDurable(contents.map(({ machine }) => machine)));
  const watermarks = highestWatermarks(found.map(({ replicated }) => watermarksOf(replicated)));
  // The data is as old as its last entry, however long the server has been stopped.
  const createdMs = Math.floor(watermarks.unixMicros / 1000) || unixMs();
  const store = readStoreId(dataDir);
  const header = { ...description, store, createdMs, ...watermarks };
  warnings.push(...clockWarnings(header));
  if (groups.length > 1) warnings.push(groupsWarning(groups.length));
  const report: RecoveryReport = {
    content,
    shards,
    groups: found.map(({ gid, replica, replicated }) => {
      const lastEntryAt = new Date(watermarksOf(replicated).unixMicros / 1000).toISOString();
      return { gid, replica, lastIndex: replicated.lastApplied, lastEntryAt };
    }),
    missingGroups: groups
      .map(({ gid }) => gid)
      .filter((gid) => !found.some((it) => it.gid === gid)),
    missingShards: numbers.filter((shard) => !copies.has(shard)),
    movingShards: numbers.filter((shard) => (copies.get(shard)?.stage ?? 'owned') !== 'owned'),
    warnings,
  };
  // Replayed operations may have put a Temporal value into a state of an older version.
  const isOld = content === USER_CONTENT && !hasClusterVersion8(cluster);
  if (isOld && !contents.every(canSnapshot)) clusterVersion = CLUSTER_VERSION;
  async function* backup(createdMs = header.createdMs): BackupStream {
    const encoder = new BackupEncoder();
    yield encoder.begin({ ...header, createdMs }, clusterVersion);
    for (const shard of contents) {
      yield encoder.shard();
      const snapshot = shard.snapshotForBackup?.() ?? shard.snapshot();
      for (const piece of snapshot instanceof Uint8Array ? [snapshot] : snapshot) {
        yield* encoder.data(piece);
      }
    }
    return yield* encoder.end();
  }
  return { report, backup };
}

/** The result of a recovery is a backup, which has shards and no groups. */
function groupsWarning(count: number): string {
  return (
    `The ${count} groups are not kept: the next start spreads the shards over its own number of ` +
    `groups, which may be 1. To have ${count} again, start every server with --groups ${count}, ` +
    'or with the option groups.'
  );
}

function canSnapshot({ machine }: { readonly machine: StateMachine }): boolean {
  try {
    machine.snapshot();
    return true;
  } catch {
    return false;
  }
}

interface UserContent {
  readonly stateMachine: string | URL | undefined;
  /** The operations begin with code tags. */
  readonly hadCode: boolean;
  /** Gives the version of the snapshots. */
  readonly cluster: ClusterVersionSource;
}

async function contentFactory(
  dataDir: string,
  content: string,
  { stateMachine, hadCode, cluster }: UserContent,
): Promise<CreateContent> {
  if (content === USER_CONTENT) {
    if (stateMachine === undefined) {
      const remedy = 'give its module with --state-machine, or the option stateMachine';
      throw usage(`${dataDir} holds the log of your own state machine: ${remedy}`);
    }
    const create = await loadStateMachine(moduleUrl(stateMachine));
    return () => new (hadCode ? TaggedMachine : SeededMachine)(create(), cluster);
  }
  if (stateMachine !== undefined) {
    throw usage(`${dataDir} holds '${content}', not your own state machine: leave its module out`);
  }
  if (content === 'kv') return () => new KvMachine();
  if (content === 'durable') return (shard) => new DurableMachine(shard, () => {});
  if (content === 'system') return () => new SystemTable();
  if (content !== 'redis') throw usage(`${dataDir} holds '${content}', which cannot be recovered`);
  return (shard, shards) => new RedisMachine({ scripts: { engine: scriptEngine, shard, shards } });
}

/** In a cluster, each operation of a user's state machine starts with a tag of the code. */
class TaggedMachine extends SeededMachine {
  override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    return super.apply(command.subarray(CODE_TAG_BYTES), context);
  }
}

/** Replays the most up-to-date usable replica that the directory has of one group. */
function replayBest(
  dataDir: string,
  nodes: readonly string[],
  newMachine: () => StateMachine,
  warnings: string[],
): { readonly replica: string; readonly replicated: Replicated } | undefined {
  const attempt = <T>(node: string, run: () => T): T[] => {
    try {
      return [run()];
    } catch (error) {
      // Only a failing disk makes a replica unusable. Skipping it otherwise would lose data.
      const isRepairable = (environmentCodeOf(error) ?? 'EIO') !== 'EIO';
      if (isRepairable) throw storageError(`replica ${node} cannot be read`, error);
      warnings.push(`Replica ${node} is unusable: ${messageOf(error)}`);
      return [];
    }
  };
  const stored = nodes
    .filter((node) => statSync(actorPath(dataDir, node), { throwIfNoEntry: false }) !== undefined)
    .flatMap((node) =>
      attempt(node, () => ({ node, disk: new StoppedReplica(actorPath(dataDir, node)) })),
    );
  try {
    const newestFirst = stored.toSorted(({ disk: { state: a } }, { disk: { state: b } }) => {
      return lastTerm(b.log) - lastTerm(a.log) || b.log.lastIndex - a.log.lastIndex;
    });
    for (const { node, disk } of newestFirst) {
      if (disk.corruptAt !== undefined) {
        warnings.push(
          `The log of ${node} is corrupt at ${disk.corruptAt}, and was read up to there.`,
        );
      }
      for (const path of disk.corruptJournals) {
        const warning = `${path} is corrupt, so the last writes before the crash may be lost.`;
        if (!warnings.includes(warning)) warnings.push(warning);
      }
    }
    for (const { node, disk } of newestFirst) {
      if (disk.state.log.lastIndex === 0) continue;
      const [replicated] = attempt(node, () => disk.replay(newMachine()));
      if (replicated !== undefined) return { replica: node, replicated };
    }
    return undefined;
  } finally {
    for (const { disk } of stored) disk.close();
  }
}

/** The replicas of different groups end at different moments, unlike the captures of a backup. */
function reconnectDurable(machines: readonly StateMachine[]): string[] {
  const shards = machines.filter((it) => it instanceof DurableMachine);
  const { lost, unsent } = DurableMachine.reconnect(shards);
  return [
    ...(lost > 0
      ? [`${lost} messages between instances were sent, but their effects are lost.`]
      : []),
    ...(unsent > 0
      ? [`${unsent} messages between instances arrived, but the steps that sent them are lost.`]
      : []),
  ];
}
