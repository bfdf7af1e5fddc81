/**
 * Takes backups through random servers while faults and topology changes go on, and restores each
 * backup into new groups. The workload then checks the restored data (S96).
 */

import { CLUSTER_VERSION, CLUSTER_VERSION_2 } from '../../../../actors/cluster-version.js';
import { concatenate } from '../../../../actors/codec/bytes.js';
import { decode } from '../../../../actors/codec/schema.js';
import {
  decodeAcquired,
  decodeGot,
  encodeAcquire,
  encodeGet,
} from '../../../../actors/kv/commands.js';
import { encodeOperation, PAGE } from '../../../../actors/kv/entry-commands.js';
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import {
  type BackupQuery,
  decodeBackupReply,
  encodeBackupQuery,
  highestWatermarks,
  type Watermarks,
} from '../../../../actors/rsm/backup-protocol.js';
import { isLastChunk } from '../../../../actors/rsm/backup-source.js';
import { Replicated, restoredHead } from '../../../../actors/rsm/replicated.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import { GroupMachine } from '../../../../actors/shards/group-machine.js';
import { specOf } from '../../../../machines/topology/advance.js';
import { dataGroups } from '../../../../machines/topology/layout.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { type CutPorts, captureCut } from '../../../store/backup/consistent-cut.js';
import { restoredGroup } from '../../../store/backup/restored-group.js';
import { RsmEndpoint } from '../../../store/clients/rsm-endpoint.js';
import { type Coroutine, runCoroutine, type Wait, waitFor } from '../coroutine.js';
import { EPOCH_MICROS } from '../kv/options.js';
import type { Cluster } from './cluster.js';
import { RestoredTtls } from './restored-ttls.js';
import type { Process, SimServer } from './server.js';
import type { Workload } from './workload.js';

const INTERVAL_MICROS = 1_000_000;
const ATTEMPT_MS = 6_000;
const QUERY_MS = 2_000;
/** The limits on a query's extra delay. The longest lets a pause expire before its capture. */
const DELAYS_MS = [1, 200, 400, 1_500] as const;

interface Group {
  readonly generation: string;
  readonly client: RsmEndpoint;
}

export class Backups {
  /** Whether a backup that began after the faults has succeeded. */
  isDone = false;
  #healedAt = Infinity;
  readonly #cluster: Cluster<SimServer>;
  readonly #workload: Workload;
  readonly #random: Prng;
  readonly #ttls: RestoredTtls;

  constructor(cluster: Cluster<SimServer>, workload: Workload) {
    this.#cluster = cluster;
    this.#workload = workload;
    this.#random = cluster.sim.stream('backups');
    this.#ttls = new RestoredTtls(cluster);
    this.#schedule();
  }

  heal(): void {
    this.#healedAt = this.#cluster.sim.now;
  }

  #schedule(): void {
    const { sim, servers, shards } = this.#cluster;
    sim.after(1 + this.#random.exponential(INTERVAL_MICROS), () => {
      const { process } = this.#random.pick([...servers.values()]);
      process?.loop.turn(() => this.#ttls.acquire(process, this.#random.below(shards)));
      // The backup after the faults is part of the liveness goal, so a shrunk run keeps it.
      if (process && (this.#healedAt <= sim.now || sim.allowsOperation('backup', '', 'backup'))) {
        process.loop.turn(() => runCoroutine(this.#attempt(process)));
      }
      if (!this.isDone) this.#schedule();
    });
  }

  /**
   * A failed query ends the attempt. During the faults, its captures are released only after
   * `ATTEMPT_MS`, like those of a slow reader. Afterwards a refused attempt releases them at once,
   * as a real backup does. Otherwise overlapping attempts could each hold the last free capture of
   * one group, and keep refusing each other.
   */
  *#attempt(process: Process): Coroutine {
    const { sim, shards, bug } = this.#cluster;
    const startedAt = sim.now;
    const id = `${startedAt}`;
    const delayMs = startedAt < this.#healedAt ? this.#random.pick(DELAYS_MS) : 1;
    const asked = new Set<Group>();
    const release = (): void => {
      for (const group of asked) ask(group, { operation: 'release', id }, () => {});
      asked.clear();
    };
    process.loop.after(ATTEMPT_MS, release);
    const onRefusal = startedAt >= this.#healedAt ? release : undefined;
    const ports: CutPorts<Group, Wait> = {
      groups: () => this.#groups(process),
      askAll: (groups, operation, tokens = []) =>
        waitFor((resume) => {
          if (bug === 'backup-without-pause' && operation === 'pause') return resume([]);
          const bodies = new Map<Group, Uint8Array>();
          for (const [at, group] of groups.entries()) {
            asked.add(group);
            process.loop.after(operation === 'keepAlive' ? 0 : this.#random.below(delayMs), () => {
              const done = (body: Uint8Array): void => {
                bodies.set(group, body);
                // Writes between two captures are the ones that can make the cut inconsistent.
                if (operation === 'capture' && bodies.size < groups.length) {
                  this.#workload.appendChain(process);
                }
                if (bodies.size === groups.length)
                  resume(groups.flatMap((it) => bodies.get(it) ?? []));
              };
              ask(group, { operation, id, number: tokens[at] ?? 0 }, done, onRefusal);
            });
          }
        }),
    };
    const cut = yield* captureCut(ports, shards);
    const snapshots: Uint8Array[] = [];
    for (const [shard, { group }] of cut?.sources ?? []) {
      snapshots[shard] = yield* fetchShard(group, id, shard);
    }
    release();
    if (cut === undefined) return;
    sim.sometimes('topology: a backup was restored');
    const values = this.#restore(snapshots, highestWatermarks(cut.captures), startedAt);
    this.#workload.checkBackup(values, startedAt);
    this.isDone ||= startedAt >= this.#healedAt;
  }

  *#groups({ reconciler, endpoint, loop }: Process): Coroutine<readonly Group[]> {
    const { sim, rsm } = this.#cluster;
    yield (resume) => reconciler.refresh((isFresh) => isFresh && resume());
    const layout = reconciler.current;
    const started = dataGroups(layout).filter(({ state }) => state !== 'starting');
    return started.map((group) => {
      const options = { ...rsm, nodes: specOf(layout, group).servers, loop };
      const client = new RsmEndpoint(endpoint, () => sim.now, options);
      return { generation: group.founders[0] ?? '', client };
    });
  }

  /** Restores the shards into one to three groups, and returns the value of each shard's key. */
  #restore(
    snapshots: readonly Uint8Array[],
    watermarks: Watermarks,
    startedAt: number,
  ): readonly Uint8Array[] {
    const { sim, shards, rsm, bug, oldLogs } = this.#cluster;
    const clusterVersion = oldLogs?.isWriting ? CLUSTER_VERSION_2 : CLUSTER_VERSION;
    const floor = EPOCH_MICROS + sim.now;
    const head = restoredHead(bug === 'restore-reuses-versions' ? 0 : floor);
    const shardOf = (shard: number) => [head, snapshots[shard] as Uint8Array];
    const header = { ...watermarks, shards };
    if (bug === 'restore-ignores-downtime') header.lagMicros = Number.MAX_SAFE_INTEGER;
    const groups = [1, 2, 3]
      .slice(0, this.#random.uniform(1, 3))
      .map((gid) => ({ gid, founders: [] }));
    const values: Uint8Array[] = [];
    for (const { gid } of groups) {
      const group = new GroupMachine({ ...rsm, gid, shards, create: () => new KvMachine() });
      const pieces = restoredGroup(header, { clusterVersion }, groups, gid, shardOf);
      const restored = new Replicated(group, new Sessions(rsm.sessionTtlMicros));
      restored.restore(1, concatenate([...pieces]));
      this.#ttls.check(restored, group, startedAt);
      for (const [shard, { serving }] of group.slots.entries()) {
        if (serving !== undefined) values[shard] = this.#read(serving, floor);
      }
    }
    return values;
  }

  /** Reads a restored shard. Its versions, revisions and tokens must exceed the old store's. */
  #read({ machine, timeMicros }: Replicated, floor: number): Uint8Array {
    const context = { index: 2, timeMicros, nowMicros: timeMicros };
    const got = decodeGot(machine.read(encodeGet('key'), context) as Uint8Array);
    const { token } = decodeAcquired(machine.apply(encodeAcquire('lock', '', 1), context)).holder;
    machine.apply(encodeOperation({ type: 'start', history: 0, historyBytes: 0 }), context);
    const result = machine.read(encodeOperation({ type: 'get', keys: ['key'] }), context);
    const page = decode(PAGE, (result as Uint8Array).subarray(1));
    const revisions = [page, ...page.records].map(({ revision }) => revision);
    const lowest = Math.min(token, got?.version ?? Infinity, ...revisions);
    if (lowest <= floor) {
      const detail = `a restore gave version, revision or token ${lowest}, not above ${floor}`;
      this.#cluster.sim.violate('topology.S96', detail);
    }
    return got?.value ?? new Uint8Array();
  }
}

function* fetchShard(group: Group, id: string, shard: number): Coroutine<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for (;;) {
    const query = { operation: 'chunk', id, shard, number: chunks.length } as const;
    const chunk = yield* waitFor<Uint8Array>((resume) => ask(group, query, resume));
    chunks.push(chunk);
    if (isLastChunk(chunk)) return concatenate(chunks);
  }
}

/** Calls `done` only if the query succeeds. Any reply to `keepAlive` shows that a leader exists. */
function ask(
  { client }: Group,
  query: BackupQuery,
  done: (body: Uint8Array) => void,
  onRefusal?: () => void,
): void {
  client.requestWithin('read', encodeBackupQuery(query), QUERY_MS, (outcome) => {
    const reply = outcome.ok ? decodeBackupReply(outcome.result) : undefined;
    if (reply === undefined) return;
    if (reply.status === 'ok' || query.operation === 'keepAlive') done(reply.body.slice());
    else onRefusal?.();
  });
}
