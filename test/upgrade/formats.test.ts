/**
 * Fails when a message kind, an entry kind or a snapshot field is added, so that its author decides
 * whether an earlier release can read it. `docs/inside/storage.md` lists the choices.
 */
import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import { KvMachine } from '../../actors/kv/kv-machine.js';
import { MESSAGE_KINDS } from '../../actors/message-kinds.js';
import { Replicated } from '../../actors/rsm/replicated.js';
import { Sessions } from '../../actors/rsm/sessions.js';
import type { StateMachine } from '../../actors/rsm/state-machine.js';
import { ControllerMachine } from '../../actors/shards/controller-machine.js';
import { GroupMachine } from '../../actors/shards/group-machine.js';
import { RedisMachine } from '../../src/services/redis/store/redis-machine.js';

const ADVICE = 'if a format has changed, follow docs/inside/storage.md and then update this test';

/** The number of one-byte codes that each file declares: kinds, statuses and format versions. */
const CODES = {
  'actors/raft/entries.ts': 3,
  'actors/raft/records.ts': 5,
  'actors/rsm/wire.ts': 7,
  'actors/rsm/replicated.ts': 3,
  'actors/kv/commands.ts': 26,
  'actors/kv/entry-commands.ts': 14,
  'actors/kv/kv-snapshot.ts': 7,
  'actors/shards/controller-commands.ts': 14,
  'actors/shards/group-commands.ts': 11,
  'src/services/redis/store/request.ts': 18,
  'src/services/redis/store/reply.ts': 15,
  'src/services/redis/store/keyspace/keyspace.ts': 9,
};

function codeCount(path: string): number {
  const source = readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
  const constants = /^(export )?const (?!\w*(BYTES|MAX|OFFSET\b))[A-Z_]+ = \d{1,3};$/gm;
  const unionVariants = /^ +\w+: \[\d{1,3}, /gm;
  return [...source.matchAll(constants), ...source.matchAll(unionVariants)].length;
}

function emptySnapshotBytes(machine: StateMachine): number {
  const snapshot = new Replicated(machine, new Sessions(1)).snapshot();
  const chunks = snapshot instanceof Uint8Array ? [snapshot] : snapshot;
  let bytes = 0;
  for (const chunk of chunks) bytes += chunk.length;
  return bytes;
}

test('upgrade: the formats are those of cluster version 8', async (t) => {
  t.equal(CLUSTER_VERSION, 8);
  t.equal(MESSAGE_KINDS.length, 48, ADVICE);
  const counts = Object.keys(CODES).map((path) => [path, codeCount(path)]);
  t.same(Object.fromEntries(counts), CODES, ADVICE);
  const create = () => new KvMachine();
  const group = new GroupMachine({ gid: 1, shards: 1, sessionTtlMicros: 1, create });
  const machines = [create(), new RedisMachine(), new ControllerMachine({ shards: 1 }), group];
  t.same(machines.map(emptySnapshotBytes), [46, 63, 94, 107], ADVICE);
});
