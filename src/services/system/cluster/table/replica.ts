/** The module that a replica of a system's table loads. */
import { randomInt, randomUUID } from 'node:crypto';
import { totalmem } from 'node:os';
import type { ActorBinding } from '../../../../runtime/host/binding.js';
import { contentReplica } from '../../../../store/replicas/thread/content-replica.js';
import type { Announcement, ReplicaInput } from './local-replica.js';
import { SystemTable, type TableSharing } from './table.js';
import { TableMemory } from './table-memory.js';

/** The table reserves this much address space for each byte of the machine's memory. */
const RESERVED_PER_BYTE = 4;

export function actor(input: ReplicaInput): ActorBinding {
  const ids = new WeakMap<TableMemory, string>();
  const sharing: TableSharing = {
    createMemory: () => TableMemory.create(randomInt(2 ** 31), RESERVED_PER_BYTE * totalmem()),
    announce: (memory) => {
      const id = ids.get(memory) ?? randomUUID();
      ids.set(memory, id);
      const channel = new BroadcastChannel(input.memoryChannel);
      channel.postMessage({ id, buffer: memory.arena.buffer } satisfies Announcement);
      channel.close();
    },
  };
  return contentReplica(() => new SystemTable(sharing))(input);
}
