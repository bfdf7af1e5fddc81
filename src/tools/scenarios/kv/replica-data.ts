/** Reads the keys and values from the state machines of replicas, for the visualizer. */
import { bytesOf } from '../../../../actors/codec/byte-strings.js';
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import { GroupMachine } from '../../../../actors/shards/group-machine.js';
import type { DataRow } from '../../sim/scenario.js';

interface CachedRow {
  readonly row: DataRow;
  readonly lastApplied: number;
  /** While a snapshot is being restored, the number of keys changes but the index does not. */
  readonly keys: number | undefined;
}

/** A cache, because the visualizer asks after every step of the simulator. */
const ROWS = new WeakMap<Replicated, CachedRow>();
const DECODER = new TextDecoder();

export function replicaData(
  services: ReadonlyMap<string, { readonly replicated: Replicated }>,
): readonly DataRow[] {
  return [...services].map(([name, { replicated }]) => {
    const { machine, lastApplied } = replicated;
    const keys = machine.memoryUse?.().keys;
    const cached = ROWS.get(replicated);
    if (cached?.lastApplied === lastApplied && cached.keys === keys) return cached.row;
    const row = { name, source: String(lastApplied), cells: cellsOf(machine) };
    ROWS.set(replicated, { row, lastApplied, keys });
    return row;
  });
}

function cellsOf(machine: StateMachine | undefined): DataRow['cells'] {
  if (machine instanceof GroupMachine) {
    return machine.slots.flatMap(({ content }, shard) => {
      return cellsOf(content?.machine).map((cell) => ({ ...cell, shard }));
    });
  }
  if (!(machine instanceof KvMachine)) return [];
  // The machine keeps a key as a string with one character for each byte.
  return Array.from(machine.entries(), ([key, value]) => ({
    key: DECODER.decode(bytesOf(key)),
    value: DECODER.decode(value),
  }));
}
