import { test } from 'tap';
import { encodeGet, encodePut } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import type { ApplyContext } from '../../../actors/rsm/state-machine.js';
import { encodeCommands, encodeQueries } from '../../../actors/rsm/wire.js';
import {
  encodeAsk,
  encodeConfigure,
  encodeOperate,
} from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { ShardMove } from '../../../actors/shards/shard-move.js';

const SECOND = 1_000_000;
const SHARD = 0;
const GROUPS = [1, 2].map((gid) => ({ gid, servers: [`g${gid}`], weight: 1 }));

/** A group without replicas: what is proposed is executed at once. */
class Group {
  readonly machine: GroupMachine;
  #index = 0;

  constructor(gid: number) {
    const create = (): KvMachine => new KvMachine();
    this.machine = new GroupMachine({ gid, shards: 1, sessionTtlMicros: SECOND, create });
    for (const [number, owner] of [1, 2].entries()) {
      this.apply(encodeConfigure({ number: number + 1, owners: [owner], groups: GROUPS }));
    }
  }

  get #at(): ApplyContext {
    return { index: this.#index, timeMicros: this.#index };
  }

  apply(command: Uint8Array): Uint8Array {
    this.#index++;
    return this.machine.apply(command, this.#at);
  }

  put(key: string, sizeBytes = 1): void {
    const commands = [[0, encodePut(key, new Uint8Array(sizeBytes))]] as const;
    this.apply(encodeOperate(SHARD, encodeCommands({ session: 0, first: 0, commands })));
  }

  read(query: Uint8Array): Uint8Array | undefined {
    return this.machine.read(query, { ...this.#at, nowMicros: this.#index });
  }
}

/** Shard 0 on its way from group 1 to group 2; clients write during each question. */
class World {
  readonly source = new Group(1);
  readonly destination = new Group(2);
  readonly asked: string[] = [];
  now = 0;
  latencyMicros = (): number => 1000;
  /** The bytes that the move has counted against the rate limit, and those it has proposed. */
  readonly bytes = { counted: 0, proposed: 0 };
  readonly #move: ShardMove;

  constructor() {
    const { source, destination } = this;
    const [slot] = destination.machine.slots as [GroupMachine['slots'][number]];
    const limits = { retryMicros: SECOND, windowChunks: 3 };
    this.#move = new ShardMove({ shard: SHARD, number: 2 }, slot, limits, {
      now: () => this.now,
      ask: (kind, bytes, done) => {
        this.now += this.latencyMicros();
        source.put(`key ${this.asked.length}`);
        const { value } = source.machine.slots[SHARD]?.state ?? {};
        this.asked.push(`${kind} of ${value}`);
        done(kind === 'read' ? source.read(bytes) : source.apply(bytes));
      },
      propose: (parts) => {
        const command = Buffer.concat(parts);
        this.bytes.proposed += command.length;
        destination.apply(command);
      },
      took: (sizeBytes) => {
        this.bytes.counted += sizeBytes;
      },
      waitMicros: () => 0,
    });
  }

  run(turns = 100): void {
    const { slots } = this.destination.machine;
    for (let turn = 0; turn < turns && slots[SHARD]?.state.value !== 'serving'; turn++) {
      this.#move.advance(this.now);
    }
  }
}

test('shards: the reply to a freeze has the remaining data, so clients wait for no further fetch', (t) => {
  const world = new World();
  world.source.put('first');
  world.run();
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  t.same(
    world.asked.filter((what) => what.endsWith('frozen')),
    ['plain of frozen'],
    'only that it may be deleted',
  );
  const get = encodeAsk(SHARD, encodeQueries([encodeGet('first')]));
  t.ok((world.destination.read(get)?.byteLength ?? 0) > 10, 'and all of it has come');
  t.end();
});

test('shards: however much was written since the copy began, little is left at the freeze', (t) => {
  const world = new World();
  world.latencyMicros = () => {
    const isCopied = world.asked.length === 1;
    for (let left = isCopied ? 100 : 0; left > 0; left--)
      world.source.put(`large ${left}`, 100_000);
    return 1000;
  };
  world.run();
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  t.ok(world.asked.length > 40, '10 MB are fetched in chunks');
  t.notOk(world.asked.includes('read of frozen'), 'before clients have to wait');
  t.end();
});

test('shards: a shard is not frozen while either group is stalled', (t) => {
  const roundsBefore = (latencies: readonly number[]): number => {
    const world = new World();
    const left = [...latencies];
    world.latencyMicros = () => left.shift() ?? 1000;
    world.run();
    return world.asked.indexOf('plain of offered') - 1;
  };
  t.equal(roundsBefore([]), 3, 'three rounds say how long one takes');
  t.equal(roundsBefore([1000, 1000, 1000, 50_000]), 4, 'after a slow one there is another');
  const slower = Array.from({ length: 40 }, (_, at) => 1000 * 2 ** at);
  t.equal(roundsBefore(slower), 16, 'but it is not postponed forever');
  t.end();
});

test('shards: a large shard moves although more than 64 MiB are written during its copy', (t) => {
  const world = new World();
  const put = (key: string): void => world.source.put(key, 1_000_000);
  for (let key = 0; key < 20; key++) put(`old ${key}`);
  let isWritten = false;
  world.latencyMicros = () => {
    if (isWritten || world.bytes.proposed < 15_000_000) return 1000;
    isWritten = true;
    for (let count = 0; count < 72; count++) put('hot');
    return 1000;
  };
  world.run(1000);
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  t.ok(world.bytes.proposed > 92_000_000, 'the first copy was completed, with all those writes');
  t.end();
});

test('shards: a copy that the source dropped is repeated at twice the rate', (t) => {
  const world = new World();
  for (let key = 0; key < 4; key++) world.source.put(`old ${key}`, 1_000_000);
  world.latencyMicros = () => {
    if (world.asked.length === 1) world.source.machine.slots[SHARD]?.dropCopy();
    return 1000;
  };
  world.run(1);
  world.now += SECOND;
  const { counted, proposed } = world.bytes;
  world.run(1);
  world.now += SECOND;
  world.run(1000);
  t.equal(world.destination.machine.slots[SHARD]?.state.value, 'serving');
  const share = (world.bytes.counted - counted) / (world.bytes.proposed - proposed);
  t.ok(share > 0.49 && share <= 0.5, `${share} of the bytes count against the rate limit`);
  t.end();
});
