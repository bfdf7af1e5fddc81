/**
 * A server's copy of the store's layout, in `shards.json`. The file is written before any replica
 * that it names is started, so a restart after a crash finds every replica that may have data.
 */

import { join } from 'node:path';
import { MEMBERS_MAX } from '../../../machines/raft/configuration.js';
import { replicasForServers } from '../../../machines/topology/group-size.js';
import {
  addressOf,
  allGroups,
  CONTROLLER_GROUP,
  committedVoters,
  dataGroups,
  type GroupLayout,
  isOn,
  LAYOUT_VERSION,
  newGroup,
  type StoreLayout,
} from '../../../machines/topology/layout.js';
import { serversForGroup } from '../../../machines/topology/placement.js';
import {
  assertContent,
  assertLayoutKind,
  LAYOUT_FILES,
  readLayoutFile,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { usage } from '../../runtime/support/errors.js';
import { pendingRestoreFor } from '../backup/pending-restore.js';
import { REPLICAS } from '../replicas/options.js';
import type { ReplicaLayout } from '../replicas/replicas.js';
import type { ClusterMember } from './cluster-member.js';
import { admitNewReplicas } from './new-replicas.js';

/** A new layout has version 1 until the controller adopts it. */
const FIRST_VERSION = 1;

/** The size of a new store. A cluster has one group, so that multi-key commands are atomic. */
export const CLUSTER_SIZE = { groups: 1, replicas: REPLICAS, shards: 16 };
export const DEFAULT_SIZE = { ...CLUSTER_SIZE, groups: 2 };
const SIZE_MAX = { groups: 64, replicas: MEMBERS_MAX, shards: 16_384 };
const DIMENSIONS = ['groups', 'replicas', 'shards'] as const;

/** The requested size. An omitted field keeps its stored value, or gets the default. */
export type AskedSize = { readonly [what in Dimension | 'defaultGroups']?: number | undefined };
export type Dimension = (typeof DIMENSIONS)[number];

export interface AskedLayout extends AskedSize {
  readonly content: string;
  /** This server and the initial servers, which get the replicas; default: a single server. */
  readonly member?: Pick<ClusterMember, 'name' | 'members' | 'startsPerServer'> | undefined;
}

/** Fills in the omitted fields. Throws `USAGE` if a field is out of range. */
export function sizeOf(asked: AskedSize, defaults = DEFAULT_SIZE): typeof DEFAULT_SIZE {
  const size = { ...defaults, groups: asked.defaultGroups ?? defaults.groups };
  for (const what of DIMENSIONS) {
    const count = asked[what] ?? size[what];
    if (Number.isInteger(count) && count >= 1 && count <= SIZE_MAX[what]) size[what] = count;
    else throw usage(`a store has 1 to ${SIZE_MAX[what]} ${what}, not ${count}`);
  }
  return size;
}

/** The default size of a new cluster of `count` servers. */
export function clusterSizeFor(
  count: number,
  { startsPerServer }: Pick<ClusterMember, 'startsPerServer'>,
): typeof CLUSTER_SIZE {
  return startsPerServer ? { ...CLUSTER_SIZE, replicas: replicasForServers(count) } : CLUSTER_SIZE;
}

/** Finds a field that matches neither the store's initial size nor its current size. */
export function sizeConflict(found: StoreLayout, asked: AskedSize) {
  const first = { ...found.first, shards: found.shards };
  const sizes = dataGroups(found).map(({ nodes }) => nodes.length);
  const now = { groups: [sizes.length], replicas: sizes, shards: [found.shards] };
  const what = DIMENSIONS.find((it) => ![undefined, first[it], ...now[it]].includes(asked[it]));
  return what && { what, wanted: asked[what], first: first[what], now: now[what][0] };
}

/** Reads a directory's layout. Returns undefined if it holds no sharded store. */
export function readStoreLayout(dataDir: string): StoreLayout | undefined {
  const path = join(dataDir, LAYOUT_FILES.shards);
  return readLayoutFile<StoreLayout>(path, LAYOUT_VERSION, (found) => {
    const { content, shards, controllers, first, groups } = found;
    if (typeof content !== 'string' || !Number.isSafeInteger(shards)) throw new Error('no shards');
    if (!Array.isArray(controllers) || !Array.isArray(groups) || first === undefined) {
      throw new Error('it names no replicas');
    }
    return found as StoreLayout;
  });
}

/** This process must have the directory open. Throws `STORAGE` or `DATA_MISSING`. */
export function writeStoreLayout(
  dataDir: string,
  layout: StoreLayout,
  {
    server,
    stored,
  }: { readonly server: string | undefined; readonly stored?: StoreLayout | undefined },
): void {
  const localTo = (it: StoreLayout): readonly string[] =>
    allGroups(it).flatMap(({ nodes }) => nodes.filter((node) => isOn(it, node, server)));
  admitNewReplicas(dataDir, 'shards', {
    before: stored && localTo(stored),
    after: localTo(layout),
  });
  writeLayoutFile(join(dataDir, LAYOUT_FILES.shards), layout);
}

/** @internal */
export class ShardedLayout implements ReplicaLayout {
  /** Whether the layout was just created, so no replica has run yet. */
  readonly isNew: boolean;
  readonly #dataDir: string | undefined;
  /** This server's name, in a cluster. */
  readonly server: string | undefined;
  #layout: StoreLayout;
  /** Cached, because the relay reads the nodes for every call of a remote client. */
  #nodes: readonly string[] | undefined;

  /**
   * Reads the layout of an open data directory, or creates it. Without a directory, the layout is
   * kept in memory. Throws `USAGE` if the stored layout contradicts `asked`, and the errors of
   * `readStoreLayout`.
   */
  constructor(dataDir: string | undefined, asked: AskedLayout) {
    this.#dataDir = dataDir;
    this.server = asked.member?.name;
    if (dataDir !== undefined) assertLayoutKind(dataDir, 'shards');
    const restore = pendingRestoreFor(dataDir, asked);
    const found = dataDir === undefined ? undefined : readStoreLayout(dataDir);
    const origin = restore?.cluster === undefined ? {} : { restoredFrom: restore.cluster };
    const shards = asked.shards ?? restore?.shards;
    this.#layout = found ?? { ...made({ ...asked, shards }), ...origin };
    this.isNew = found === undefined;
    if (dataDir === undefined) return;
    if (found === undefined) writeStoreLayout(dataDir, this.#layout, { server: this.server });
    else assertIs(dataDir, found, asked);
  }

  get current(): StoreLayout {
    return this.#layout;
  }

  /** The data groups, which exclude the controller. */
  get groups(): readonly GroupLayout[] {
    return dataGroups(this.#layout);
  }

  /** All replicas, including the controller's. */
  get nodes(): readonly string[] {
    this.#nodes ??= allGroups(this.#layout).flatMap(({ nodes }) => nodes);
    return [...this.#nodes];
  }

  /** Excludes groups and replicas that are still being added, because they hold no data alone. */
  get voters(): readonly (readonly string[])[] {
    return this.raftGroups.map(committedVoters);
  }

  get raftGroups(): readonly GroupLayout[] {
    return allGroups(this.#layout).filter(({ state }) => state !== 'starting');
  }

  get controllers(): readonly string[] {
    return this.#layout.controllers;
  }

  get serverCount(): number {
    return this.#layout.servers?.length ?? 1;
  }

  /** The controller's replicas, by names that every server understands. */
  get controllerAddresses(): readonly string[] {
    return this.#layout.controllers.map(this.addressOf);
  }

  readonly isHere = (node: string): boolean => isOn(this.#layout, node, this.server);
  readonly addressOf = (node: string): string => addressOf(this.#layout, node);

  /** Saves a new layout. Throws `STORAGE` and keeps the old layout if the write fails. */
  replace(layout: StoreLayout): void {
    const own = { server: this.server, stored: this.#layout };
    if (this.#dataDir !== undefined) writeStoreLayout(this.#dataDir, layout, own);
    this.#layout = layout;
    this.#nodes = undefined;
  }
}

function made({ content, member, ...asked }: AskedLayout): StoreLayout {
  const servers = member?.members;
  const defaults = member && clusterSizeFor(member.members.length, member);
  const { groups, replicas, shards } = sizeOf(asked, defaults);
  // A store without redundant data does not need a redundant controller. A system's controller
  // survives the same failures as its data.
  const controllerCount = member?.startsPerServer ? replicas : Math.min(replicas, 3);
  const names = servers?.map(({ name }) => name) ?? [];
  const groupOf = (gid: number, count: number): GroupLayout => {
    const places = serversForGroup(names, { gid, replicas: count });
    return newGroup(
      gid,
      Array.from({ length: count }, (_, at) => places[at]),
    );
  };
  return {
    version: FIRST_VERSION,
    content,
    shards,
    controllers: groupOf(CONTROLLER_GROUP, controllerCount).nodes,
    first: { groups, replicas },
    groups: Array.from({ length: groups }, (_, at) => groupOf(at + 1, replicas)),
    ...(servers !== undefined && { servers }),
  };
}

function assertIs(dataDir: string, found: StoreLayout, asked: AskedLayout): void {
  assertContent(dataDir, found.content, asked.content);
  const conflict = sizeConflict(found, asked);
  if (conflict === undefined) return;
  const { what, first, wanted } = conflict;
  const how = what === 'shards' ? 'it cannot be changed' : 'change it with an admin command';
  throw usage(
    `${dataDir} was made with ${first} ${what}, not ${wanted}: leave '${what}' out; ${how}`,
  );
}
