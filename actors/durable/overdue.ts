/** Finds the due work that no worker runs. It reads the head of each queue, and scans no rows. */

import { unservedFromMicros } from './backlogs.js';
import { HANDED_OVER, machineOf, type OVERDUE, type ReplyOf } from './protocol.js';
import type { ShardState } from './shard-state.js';

export function overdueWork(shard: ShardState, nowMicros: number): ReplyOf<typeof OVERDUE> {
  const { table, leases, outbox } = shard;
  const overdue = new Map<string, number>();
  const add = (machine: string, dueMicros = Infinity): void => {
    overdue.set(machine, Math.max(overdue.get(machine) ?? 0, nowMicros - dueMicros));
  };
  for (const machine of table.machines) {
    add(machine, table.earliest(machine)?.wakeMicros);
    add(machine, table.earliest(HANDED_OVER + machine)?.wakeMicros);
    for (const it of [machine, HANDED_OVER + machine]) add(machine, unservedFromMicros(shard, it));
    // Only another host's `SYNC` ends an expired lease, so the last worker's jobs are in no queue.
    for (const { host, untilMicros } of leases.all()) {
      if (table.hasOwner(machine, host)) add(machine, untilMicros);
    }
  }
  for (const { messages, wakeMicros } of outbox.lanes) {
    if (messages[0] !== undefined) add(machineOf(messages[0].key), wakeMicros);
  }
  return [...overdue].map(([machine, overdueMicros]) => ({ machine, overdueMicros }));
}
