/**
 * The example store of `shards-lab`: a few shopping carts, which are small enough to draw in full.
 * A write adds an item to a cart, so a lost or repeated write is visible in the cart.
 */

import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import { GroupMachine } from '../../../../actors/shards/group-machine.js';
import type { ShardSlot } from '../../../../actors/shards/shard-slot.js';
import type { GroupId, Shard } from '../../../../machines/shards/configuration.js';
import { serves } from '../../../../machines/shards/shard.js';
import type { KeyValues, ShardCopyPicture, StorePicture } from '../../sim/pictures.js';
import type { Simulation } from '../../sim/simulation.js';
import { codeText } from '../code-text.js';
import type { KvSimClient } from '../kv/clients.js';
import type { Result } from '../kv/operations.js';
import type { RequestLog } from './request-log.js';

/** With four shards, each shard has two of these carts. */
const CARTS = {
  ann: 'tea',
  bob: 'rice',
  eva: 'milk',
  joe: 'soap',
  gus: 'salt',
  hal: 'corn',
  fay: 'cake',
  ian: 'tuna',
};
const ITEMS = ['jam', 'egg', 'fig', 'pie', 'ham', 'oil', 'nut', 'bun'];
const DECODER = new TextDecoder();

interface ExampleWorld {
  readonly sim: Simulation;
  readonly services: ReadonlyMap<string, { readonly replicated: Replicated }>;
  readonly shardOf: (key: string) => Shard;
  readonly client: KvSimClient;
  readonly log: RequestLog;
}

interface Write {
  readonly key: string;
  readonly item: string;
  isAcknowledged: boolean;
}

interface Copy extends ShardCopyPicture {
  readonly isServed: boolean;
}

export class ExampleStore {
  readonly #world: ExampleWorld;
  readonly #writes: Write[] = [];
  /** Each group's shards, as of the highest log index that one of its replicas has applied. */
  readonly #groups = new Map<GroupId, { readonly index: number; readonly copies: Copy[] }>();

  constructor(world: ExampleWorld) {
    this.#world = world;
    for (const [key, item] of Object.entries(CARTS)) world.client.put(key, `${item} `, () => {});
    world.sim.invariant('shards.S13', () => this.#lostWrite());
    world.sim.invariant('shards.S15', () => this.#repeatedWrite());
  }

  get picture(): StorePicture {
    const { clientConfiguration, learnedOwner, latest: request } = this.#world.log;
    return { type: 'store', copies: this.#copies(), clientConfiguration, learnedOwner, request };
  }

  /** Reads the shard's first cart, or adds the next item to that cart. */
  operate(op: 'get' | 'append', shard: Shard): void {
    const { client, log, shardOf } = this.#world;
    const key = Object.keys(CARTS).find((name) => shardOf(name) === shard);
    if (key === undefined) throw new RangeError(`Shard ${shard} has no cart. Choose another.`);
    if (op === 'get') {
      const end = log.begin(`read ${key}`, shard);
      client.perform(op, key, (result) => end(textOf(result)));
      return;
    }
    const item = ITEMS[this.#writes.length % ITEMS.length] as string;
    const write = { key, item, isAcknowledged: false };
    this.#writes.push(write);
    const end = log.begin(`add ${item} to ${key}`, shard);
    client.append(key, `${item} `, (result) => {
      write.isAcknowledged = result?.ok === true;
      end(textOf(result));
    });
  }

  #copies(): readonly Copy[] {
    for (const { replicated } of this.#world.services.values()) {
      const { machine, lastApplied: index } = replicated;
      if (!(machine instanceof GroupMachine)) continue;
      const { gid, slots } = machine;
      if (index <= (this.#groups.get(gid)?.index ?? 0)) continue;
      const copies = slots.map((slot, shard) => {
        return { gid, shard, pairs: pairsIn(slot), isServed: serves(slot.state) };
      });
      this.#groups.set(gid, { index, copies });
    }
    return [...this.#groups.values()].flatMap(({ copies }) => copies);
  }

  #lostWrite(): string | undefined {
    const acknowledged = this.#writes.filter((it) => it.isAcknowledged);
    const wrong = this.#tally(acknowledged).find(({ found, written }) => found < written);
    return wrong && `the store confirmed that it added ${wrong.item}, but ${wrong.cart}`;
  }

  #repeatedWrite(): string | undefined {
    const wrong = this.#tally(this.#writes).find(({ found, written }) => found > written);
    return wrong && `one write has added ${wrong.item} twice: ${wrong.cart}`;
  }

  /** Counts each write's item among `writes`, and in the cart that is being served. */
  #tally(writes: readonly Write[]) {
    const served = this.#copies().filter(({ isServed }) => isServed);
    return writes.flatMap(({ key, item }) => {
      const copy = served.find(({ shard }) => shard === this.#world.shardOf(key));
      if (copy === undefined) return [];
      const value = copy.pairs.find(([name]) => name === key)?.[1] ?? '';
      return {
        item,
        found: value.split(' ').filter((it) => it === item).length,
        written: writes.filter((it) => it.key === key && it.item === item).length,
        cart: `the cart of ${key} in group ${copy.gid} is “${value}”`,
      };
    });
  }
}

function textOf(result: Result): string {
  if (result === null) return 'outcome unknown';
  if (!result.ok) return `refused (${codeText(result.error)})`;
  return result.value === undefined ? 'done' : `“${String(result.value ?? '').trim()}”`;
}

/** An incoming shard has no content yet, so its chunks are restored into a scratch copy. */
function pairsIn({ content, staged }: ShardSlot): KeyValues {
  const copy = content ?? new Replicated(new KvMachine(), new Sessions(1));
  if (content === undefined) {
    const sink = copy.beginRestore(0);
    for (const chunk of staged) sink.take(chunk);
  }
  const entries = (copy.machine as KvMachine).entries();
  return Array.from(entries, ([key, value]) => [key, DECODER.decode(value).trim()] as const).sort();
}
