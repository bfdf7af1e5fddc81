/** Two groups without replicas, and a shard that moves between them. */
import { encodePut } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import type { ApplyContext } from '../../../actors/rsm/state-machine.js';
import { encodeCommands } from '../../../actors/rsm/wire.js';
import { encodeConfigure, encodeOperate } from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { ShardMove } from '../../../actors/shards/shard-move.js';

export const SECOND = 1_000_000;
export const SHARD = 0;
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
export class World {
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
