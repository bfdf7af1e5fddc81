/**
 * What a data directory of a sharded store has: how many shards, what they hold, the controller's
 * replicas, and those of each group, members or not. It is written before anything that it names
 * runs, so a start after a crash finds everybody who may have written something.
 */
import { join } from 'node:path';
import {
  type Configuration,
  NO_MEMBERS,
  simpleConfiguration,
} from '../../machines/raft/configuration.js';
import { ConclaveError } from '../errors.js';
import {
  assertLayoutKind,
  LAYOUT_FILES,
  readLayoutFile,
  writeLayoutFile,
} from '../storage/layout-file.js';
import {
  CONTROLLER_GROUP,
  type GroupLayout,
  newGroup,
  type StoreLayout,
  type StoreServer,
} from './store-layout.js';

const VERSION = 1;

/** What somebody wants a store to have; what is left out is as it is. */
export interface AskedLayout {
  readonly content: string;
  readonly groups?: number;
  readonly replicas?: number;
  readonly shards?: number;
  /** The servers that found it, on which the replicas are; default: it is alone. */
  readonly servers?: readonly StoreServer[];
}

const DEFAULTS = { groups: 2, replicas: 3, shards: 16 };

/** How many replicas the groups of such a store have together. Throws as `readStoreLayout`. */
export function replicaCountOf(
  dataDir: string | undefined,
  asked: Partial<Readonly<Record<'groups' | 'replicas', number | undefined>>>,
): number {
  const found = dataDir === undefined ? undefined : readStoreLayout(dataDir);
  if (found !== undefined) return found.groups.reduce((sum, { nodes }) => sum + nodes.length, 0);
  return (asked.groups ?? DEFAULTS.groups) * (asked.replicas ?? DEFAULTS.replicas);
}

/** The layout of a directory; undefined: no sharded store is there. */
export function readStoreLayout(dataDir: string): StoreLayout | undefined {
  return readLayoutFile<StoreLayout>(join(dataDir, LAYOUT_FILES.shards), VERSION, (found) => {
    const { content, shards, controllers, first, groups } = found;
    if (typeof content !== 'string' || !Number.isSafeInteger(shards)) throw new Error('no shards');
    if (!Array.isArray(controllers) || !Array.isArray(groups) || first === undefined) {
      throw new Error('it names no replicas');
    }
    return found as StoreLayout;
  });
}

/** The directory must be this process's. Throws `STORAGE`. */
export function writeStoreLayout(dataDir: string, layout: StoreLayout): void {
  writeLayoutFile(join(dataDir, LAYOUT_FILES.shards), layout);
}

export class ShardedLayout {
  /** Nothing of it has ever run. */
  readonly isNew: boolean;
  readonly #path: string | undefined;
  #layout: StoreLayout;

  /**
   * Reads the layout of a directory that this process has opened, or writes it there; without one
   * it is kept in memory. Throws `USAGE` when the directory has another layout than is asked for,
   * and what `readStoreLayout` throws.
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

  /** Those that run. */
  get groups(): readonly GroupLayout[] {
    return this.#layout.groups.filter(({ nodes }) => nodes.length > 0);
  }

  /** What the log of a group's replica begins with. */
  configurationOf({ founders }: GroupLayout, node: string): Configuration {
    if (!founders.includes(node)) return NO_MEMBERS;
    return simpleConfiguration({ voters: founders, learners: [] });
  }

  /** It is so from now on. Throws `STORAGE`, and is as it was then. */
  replace(layout: StoreLayout): void {
    this.#write(layout);
    this.#layout = layout;
  }

  #write(layout: StoreLayout): void {
    if (this.#path !== undefined) writeLayoutFile(this.#path, layout);
  }
}

function made({ content, servers, ...asked }: AskedLayout): StoreLayout {
  // Over several servers all that is asked together is in one group, unless somebody wants more.
  const defaults = servers === undefined ? DEFAULTS : { ...DEFAULTS, groups: 1 };
  const { groups, replicas, shards } = { ...defaults, ...asked };
  const names = servers?.map(({ name }) => name) ?? [];
  // Who wants no copies of the data wants none of the controller.
  const controller = newGroup(CONTROLLER_GROUP, {
    replicas: Math.min(replicas, 3),
    servers: names,
  });
  return {
    version: VERSION,
    content,
    shards,
    controllers: controller.nodes,
    first: { groups, replicas },
    groups: Array.from({ length: groups }, (_, at) =>
      newGroup(at + 1, { replicas, servers: names }),
    ),
    ...(servers !== undefined && { servers }),
  };
}

/** A store that has changed since may be asked for as it was first, or as it is. */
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
    const how =
      what === 'shards' ? 'it cannot be changed' : 'change it with the admin of the store';
    throw new ConclaveError('USAGE', `${message}; ${how}`);
  }
}
