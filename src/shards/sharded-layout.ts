/**
 * A server's copy of the store's layout, in `shards.json`. The file is written before any replica
 * that it names is started, so a restart after a crash finds every replica that may have data.
 */
import { join } from 'node:path';
import {
  CONTROLLER_GROUP,
  dataGroups,
  type GroupLayout,
  LAYOUT_VERSION,
  newGroup,
  type StoreLayout,
  type StoreServer,
} from '../../machines/topology/layout.js';
import { serversForGroup } from '../../machines/topology/placement.js';
import {
  assertLayoutKind,
  LAYOUT_FILES,
  readLayoutFile,
  writeLayoutFile,
} from '../storage/layout-file.js';
import { ConclaveError } from '../support/errors.js';

/** A new layout has version 1 until the controller adopts it. */
const FIRST_VERSION = 1;

/** The requested layout. An omitted field keeps its stored value, or gets the default. */
export interface AskedLayout {
  readonly content: string;
  readonly groups?: number;
  readonly replicas?: number;
  readonly shards?: number;
  /** The initial servers, on which the replicas are placed; default: a single server. */
  readonly servers?: readonly StoreServer[];
}

const DEFAULTS = { groups: 2, replicas: 3, shards: 16 };

/** The total number of replicas in the data groups. Throws the errors of `readStoreLayout`. */
export function replicaCountOf(
  dataDir: string | undefined,
  asked: Partial<Readonly<Record<'groups' | 'replicas', number | undefined>>>,
): number {
  const found = dataDir === undefined ? undefined : readStoreLayout(dataDir);
  if (found !== undefined) return found.groups.reduce((sum, { nodes }) => sum + nodes.length, 0);
  return (asked.groups ?? DEFAULTS.groups) * (asked.replicas ?? DEFAULTS.replicas);
}

/** Reads a directory's layout. Returns undefined if it holds no sharded store. */
export function readStoreLayout(dataDir: string): StoreLayout | undefined {
  return readLayoutFile<StoreLayout>(
    join(dataDir, LAYOUT_FILES.shards),
    LAYOUT_VERSION,
    (found) => {
      const { content, shards, controllers, first, groups } = found;
      if (typeof content !== 'string' || !Number.isSafeInteger(shards))
        throw new Error('no shards');
      if (!Array.isArray(controllers) || !Array.isArray(groups) || first === undefined) {
        throw new Error('it names no replicas');
      }
      return found as StoreLayout;
    },
  );
}

/** This process must have the directory open. Throws `STORAGE`. */
export function writeStoreLayout(dataDir: string, layout: StoreLayout): void {
  writeLayoutFile(join(dataDir, LAYOUT_FILES.shards), layout);
}

export class ShardedLayout {
  /** Whether the layout was just created, so no replica has run yet. */
  readonly isNew: boolean;
  readonly #path: string | undefined;
  #layout: StoreLayout;

  /**
   * Reads the layout of an open data directory, or creates it. Without a directory, the layout is
   * kept in memory. Throws `USAGE` if the stored layout contradicts `asked`, and the errors of
   * `readStoreLayout`.
   */
  constructor(dataDir: string | undefined, asked: AskedLayout) {
    this.#path = dataDir === undefined ? undefined : join(dataDir, LAYOUT_FILES.shards);
    if (dataDir !== undefined) assertLayoutKind(dataDir, 'shards');
    const found = dataDir === undefined ? undefined : readStoreLayout(dataDir);
    this.#layout = found ?? made(asked);
    this.isNew = found === undefined;
    if (found === undefined) this.#write(this.#layout);
    else assertIs(dataDir as string, found, asked);
  }

  get current(): StoreLayout {
    return this.#layout;
  }

  /** The data groups, which exclude the controller. */
  get groups(): readonly GroupLayout[] {
    return dataGroups(this.#layout);
  }

  /** Saves a new layout. Throws `STORAGE` and keeps the old layout if the write fails. */
  replace(layout: StoreLayout): void {
    this.#write(layout);
    this.#layout = layout;
  }

  #write(layout: StoreLayout): void {
    if (this.#path !== undefined) writeLayoutFile(this.#path, layout);
  }
}

function made({ content, servers, ...asked }: AskedLayout): StoreLayout {
  // A cluster defaults to one group, so that multi-key commands are atomic.
  const defaults = servers === undefined ? DEFAULTS : { ...DEFAULTS, groups: 1 };
  const { groups, replicas, shards } = { ...defaults, ...asked };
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
    // A store without redundant data does not need a redundant controller.
    controllers: groupOf(CONTROLLER_GROUP, Math.min(replicas, 3)).nodes,
    first: { groups, replicas },
    groups: Array.from({ length: groups }, (_, at) => groupOf(at + 1, replicas)),
    ...(servers !== undefined && { servers }),
  };
}

/** Accepts options that match either the store's initial layout or its current one. */
function assertIs(dataDir: string, found: StoreLayout, asked: AskedLayout): void {
  if (asked.content !== found.content) {
    const message = `${dataDir} was made for '${found.content}', not for '${asked.content}'`;
    throw new ConclaveError('USAGE', `${message}: use another directory`);
  }
  const sizes = found.groups.map(({ nodes }) => nodes.length).filter((size) => size > 0);
  const is = {
    groups: [found.first.groups, sizes.length],
    replicas: [found.first.replicas, ...sizes],
    shards: [found.shards],
  };
  for (const what of ['groups', 'replicas', 'shards'] as const) {
    const wanted = asked[what];
    if (wanted === undefined || is[what].includes(wanted)) continue;
    const has = is[what][0];
    const message = `${dataDir} was made with ${has} ${what}, not ${wanted}: leave '${what}' out`;
    const how = what === 'shards' ? 'it cannot be changed' : 'change it with an admin command';
    throw new ConclaveError('USAGE', `${message}; ${how}`);
  }
}
