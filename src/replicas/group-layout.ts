/**
 * Records a data directory's nodes and initial voters. An empty log starts with the initial voters,
 * and nodes that disagreed about them could elect two leaders. Every later start must therefore use
 * the list that the first start wrote.
 */
import { join } from 'node:path';
import {
  type Configuration,
  NO_MEMBERS,
  simpleConfiguration,
} from '../../machines/raft/configuration.js';
import type { NodeName } from '../raft/cluster-options.js';
import {
  assertLayoutKind,
  LAYOUT_FILES,
  readLayoutFile,
  writeLayoutFile,
} from '../storage/layout-file.js';
import { ConclaveError } from '../support/errors.js';

const VERSION = 1;

interface Layout {
  readonly version: number;
  /** The initial voters. */
  readonly founders: readonly NodeName[];
  /** The nodes to run, whether or not they are members. */
  readonly nodes: readonly NodeName[];
  /** One word for the kind of data in the log. Older directories do not have it. */
  readonly content?: string;
}

export class ClusterLayout {
  readonly #path: string | undefined;
  #layout: Layout;

  /**
   * Reads the layout of an open data directory, or creates it. Without a directory, the layout is
   * kept in memory. Throws `USAGE` if the stored `content` or nodes differ from the arguments. Also
   * throws `DATA_CORRUPT`, `DATA_VERSION` and `STORAGE`.
   */
  constructor(dataDir: string | undefined, names: readonly NodeName[], content: string) {
    this.#path = dataDir === undefined ? undefined : join(dataDir, LAYOUT_FILES.group);
    if (dataDir !== undefined) assertLayoutKind(dataDir, 'group');
    const found = this.#path === undefined ? undefined : read(this.#path);
    this.#layout = found ?? { version: VERSION, founders: names, nodes: names, content };
    if (found === undefined) this.#write();
    else if (found.content !== undefined && found.content !== content) {
      const message = `${dataDir} was made for '${found.content}', not for '${content}'`;
      throw new ConclaveError('USAGE', `${message}: use another directory`);
    } else if (!isSame(names, found.nodes) && !isSame(names, found.founders)) {
      const change =
        content === 'raft' ? ', then use addNode, changeMembership and removeNode' : '';
      const message = `${dataDir} has the nodes ${found.nodes.join(', ')}, not ${names.join(', ')}`;
      throw new ConclaveError('USAGE', `${message}: start it with those${change}`);
    }
  }

  get nodes(): readonly NodeName[] {
    return this.#layout.nodes;
  }

  /** The configuration that the node's log starts with. */
  configurationOf(node: NodeName): Configuration {
    const { founders } = this.#layout;
    if (!founders.includes(node)) return NO_MEMBERS;
    return simpleConfiguration({ voters: founders, learners: [] });
  }

  add(node: NodeName): void {
    this.#change([...this.nodes.filter((it) => it !== node), node]);
  }

  remove(node: NodeName): void {
    this.#change(this.nodes.filter((it) => it !== node));
  }

  #change(nodes: readonly NodeName[]): void {
    this.#layout = { ...this.#layout, nodes };
    this.#write();
  }

  #write(): void {
    if (this.#path !== undefined) writeLayoutFile(this.#path, this.#layout);
  }
}

function read(path: string): Layout | undefined {
  return readLayoutFile<Layout>(path, VERSION, ({ founders, nodes, content }) => {
    if (!Array.isArray(founders) || !Array.isArray(nodes)) throw new Error('it names no nodes');
    return { version: VERSION, founders, nodes, ...(content !== undefined && { content }) };
  });
}

function isSame(a: readonly NodeName[], b: readonly NodeName[]): boolean {
  return a.length === b.length && a.every((name) => b.includes(name));
}
