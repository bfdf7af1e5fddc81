/**
 * Records a data directory's nodes and initial voters. An empty log starts with the initial voters,
 * and nodes that disagreed about them could elect two leaders. Every later start must therefore use
 * the list that the first start wrote.
 */

import { join } from 'node:path';
import {
  assertContent,
  assertLayoutKind,
  LAYOUT_FILES,
  readLayoutFile,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { usage } from '../../runtime/support/errors.js';
import { pendingRestoreFor } from '../backup/pending-restore.js';
import type { ReplicaLayout } from '../replicas/replicas.js';
import { admitNewReplicas } from './new-replicas.js';

const VERSION = 1;

interface Layout {
  readonly version: number;
  /** The initial voters. */
  readonly founders: readonly string[];
  /** The nodes to run, whether or not they are members. */
  readonly nodes: readonly string[];
  /** One word for the kind of data in the log. Older directories do not have it. */
  readonly content?: string;
}

export class SingleGroupLayout implements ReplicaLayout {
  readonly serverCount = 1;
  /** See `Content.name`. */
  readonly content: string;
  readonly #dataDir: string | undefined;
  #layout: Layout;

  /**
   * Reads the layout of an open data directory, or creates it. Without a directory, the layout is
   * kept in memory. Throws `USAGE` if the stored `content` or nodes differ from the arguments. Also
   * throws `DATA_CORRUPT`, `DATA_VERSION` and `STORAGE`.
   */
  constructor(dataDir: string | undefined, names: readonly string[], content: string) {
    this.#dataDir = dataDir;
    this.content = content;
    pendingRestoreFor(dataDir, { content, shards: 1 });
    const found = dataDir === undefined ? undefined : readGroupLayout(dataDir);
    this.#layout = found ?? { version: VERSION, founders: names, nodes: names, content };
    if (dataDir === undefined || found === undefined) this.#save(this.#layout, undefined);
    else assertIs(dataDir, found, names, content);
  }

  get nodes(): readonly string[] {
    return this.#layout.nodes;
  }

  get founders(): readonly string[] {
    return this.#layout.founders;
  }

  get voters(): readonly (readonly string[])[] {
    return [this.nodes];
  }

  get groups(): readonly Pick<Layout, 'nodes' | 'founders'>[] {
    return [this.#layout];
  }

  get raftGroups(): readonly Pick<Layout, 'nodes' | 'founders'>[] {
    return this.groups;
  }

  readonly isHere = (): boolean => true;
  readonly addressOf = (node: string): string => node;

  setNodes(nodes: readonly string[]): void {
    this.#save({ ...this.#layout, nodes }, this.nodes);
  }

  #save(layout: Layout, before: readonly string[] | undefined): void {
    const dataDir = this.#dataDir;
    if (dataDir !== undefined) {
      admitNewReplicas(dataDir, 'group', { before, after: layout.nodes });
      writeLayoutFile(join(dataDir, LAYOUT_FILES.group), layout);
    }
    this.#layout = layout;
  }
}

/** Returns undefined if the directory is new. Throws the errors of `readLayoutFile`. */
export function readGroupLayout(dataDir: string): Layout | undefined {
  assertLayoutKind(dataDir, 'group');
  const path = join(dataDir, LAYOUT_FILES.group);
  return readLayoutFile<Layout>(path, VERSION, ({ founders, nodes, content }) => {
    if (!Array.isArray(founders) || !Array.isArray(nodes)) throw new Error('it names no nodes');
    return { version: VERSION, founders, nodes, ...(content !== undefined && { content }) };
  });
}

function assertIs(dataDir: string, found: Layout, names: readonly string[], content: string): void {
  assertContent(dataDir, found.content, content);
  if (isSame(names, found.nodes) || isSame(names, found.founders)) return;
  const change = content === 'raft' ? ', then use addNode, changeMembership and removeNode' : '';
  const message = `${dataDir} has the nodes ${found.nodes.join(', ')}, not ${names.join(', ')}`;
  throw usage(`${message}: start it with those${change}`);
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name) => b.includes(name));
}
