/** Reconstructs the shard placement of a store on threads from its replicas' `state` events. */

import type { Address } from '../../../../actors/ports.js';
import type { ShownController } from '../../../../actors/shards/controller-machine.js';
import type { ShownGroup } from '../../../../actors/shards/group-machine.js';
import { termAt } from '../../../../machines/raft/log-metadata.js';
import { type GroupId, NO_GROUP } from '../../../../machines/shards/configuration.js';
import type { ShardsOverview } from '../../../../machines/shards/overview.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import { raftNodeOf, roleOf } from './raft-node.js';
import { withOneServer } from './shard-owners.js';

type Shown = ShownController | ShownGroup;

interface ReplicaSample {
  readonly value: StateValue;
  readonly shown?: unknown;
}

export class ThreadShards {
  #controller: ShownController | undefined;
  readonly #groups = new Map<GroupId, ShownGroup>();
  readonly #servers = new Map<GroupId, readonly Address[]>();
  /** The replicas whose latest sample passes `servesClients`. */
  readonly #serving = new Set<Address>();
  /** The latest sample of each replica. */
  readonly #samples = new Map<Address, ShownGroup>();
  /** The operations on each shard, under all of its leaders. */
  readonly #operations: number[] = [];

  /** Applies a sample and returns the new overview, if any. A leader's sample takes precedence. */
  note(actor: Address, sample: ReplicaSample): ShardsOverview | undefined {
    const shown = sample.shown as Shown | undefined;
    if (shown?.type === 'controller') this.#updateController(shown);
    else if (shown?.type !== 'group' || !this.#updateGroup(actor, shown, sample)) return undefined;
    return this.#view();
  }

  /** Call this when a replica stops. Returns the new overview if its group has left the store. */
  noteStop(actor: Address): ShardsOverview | undefined {
    const gid = this.#samples.get(actor)?.gid;
    const isMember = this.#controller?.newest.groups.some((it) => it.gid === gid);
    if (gid === undefined || isMember !== false) return undefined;
    this.#groups.delete(gid);
    return this.#view();
  }

  #updateController(shown: ShownController): void {
    const { newest, complete } = shown;
    const known = this.#controller;
    const isOld = known !== undefined && newest.number < known.newest.number;
    if (isOld || complete < (known?.complete ?? 0)) return;
    this.#controller = shown;
    for (const { gid, servers } of newest.groups) this.#servers.set(gid, servers);
  }

  #updateGroup(actor: Address, shown: ShownGroup, sample: ReplicaSample): boolean {
    const isLeader = roleOf(sample.value) === 'leader';
    const { gid, configuration } = shown;
    const known = this.#groups.get(gid);
    const before = this.#serving.delete(actor) ? this.#samples.get(actor)?.shards : undefined;
    if (servesClients(sample)) this.#serving.add(actor);
    this.#samples.set(actor, shown);
    // A leader that is cut off, or has just restarted, can be behind the other replicas.
    const newest = known?.configuration ?? -1;
    if (configuration < newest || (configuration === newest && !isLeader)) return false;
    for (const it of shown.shards) {
      this.#operations[it.shard] = (this.#operations[it.shard] ?? 0) + operationsSince(before, it);
    }
    this.#groups.set(gid, shown);
    return true;
  }

  #view(): ShardsOverview | undefined {
    if (this.#controller === undefined) return undefined;
    const { newest, complete } = this.#controller;
    const unreported = newest.groups.filter(({ gid }) => !this.#groups.has(gid));
    const inferred = unreported.map(({ gid }) => inferredGroup(gid, { newest, complete }));
    const groups = [...this.#groups.values(), ...inferred].sort((a, b) => a.gid - b.gid);
    return {
      newest: newest.number,
      complete,
      groups: groups.map(({ gid, configuration }) => ({
        gid,
        servers:
          this.#servers.get(gid) ??
          [...this.#samples].flatMap(([name, it]) => (it.gid === gid ? name : [])),
        isMember: newest.groups.some((it) => it.gid === gid),
        configuration,
      })),
      shards: newest.owners.map((owner, shard) => {
        const found = groups.flatMap(({ gid, shards }) => {
          return shards.filter((it) => it.shard === shard).map((it) => ({ ...it, gid }));
        });
        return {
          shard,
          owner,
          holders: withOneServer(found.map(({ gid, value, context }) => ({ gid, value, context }))),
          writes: this.#operations[shard] ?? 0,
        };
      }),
    };
  }
}

/**
 * Describes a member that has sent no sample, because all its replicas are down. Once a
 * configuration is complete, each group has exactly the shards that the controller gave it.
 */
function inferredGroup(
  gid: GroupId,
  { newest, complete }: Pick<ShownController, 'newest' | 'complete'>,
): ShownGroup {
  const context = { number: complete, peer: NO_GROUP, copy: 0, chunks: 0 };
  const shards = newest.owners.flatMap((owner, shard) => {
    const isHeld = owner === gid && complete === newest.number;
    return isHeld ? [{ shard, value: 'serving' as const, context, operations: 0 }] : [];
  });
  return { type: 'group', gid, configuration: complete, shards };
}

/**
 * Whether the replica's counters grow only through clients from this sample on. A replica also
 * counts the entries that it replays, and a leader has done so once it applies one of its own term.
 */
export function servesClients(sample: unknown): boolean {
  const { value, shown } = Object(sample);
  if (roleOf(value) !== 'leader') return false;
  const node = raftNodeOf(sample);
  if (node === undefined) return true;
  return termAt(node.context.log, shown?.appliedIndex ?? node.commitIndex) === node.term;
}

type Counter = Pick<ShownGroup['shards'][number], 'shard' | 'operations'>;

/** `before` must be from the same replica, because each replica counts from its own start. */
export function operationsSince(
  before: readonly Counter[] | undefined,
  { shard, operations }: Counter,
): number {
  return Math.max(
    0,
    operations - (before?.find((it) => it.shard === shard)?.operations ?? operations),
  );
}
