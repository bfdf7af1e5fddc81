/**
 * A replica of a store's content. In a sharded store it holds one state machine per shard, and
 * drives the group's shard moves while it is the leader.
 */

import { Mover, type MoverOptions } from '../../../../actors/mover/mover.js';
import type { RsmSpawnInput } from '../../../../actors/rsm/rsm-actor.js';
import type { ApplyContext, StateMachine } from '../../../../actors/rsm/state-machine.js';
import type { GroupCommand, StepContext } from '../../../../actors/shards/group-commands.js';
import { GroupMachine, type GroupOptions } from '../../../../actors/shards/group-machine.js';
import type { GroupId, Shard } from '../../../../machines/shards/configuration.js';
import type { ShardEffect } from '../../../../machines/shards/shard.js';
import type { ActorBinding } from '../../../runtime/host/binding.js';
import { type Publisher, PublishingWork } from './publishing-work.js';
import { type SnapshotChecks, workingReplicaBinding } from './replica-node.js';
import { ShardMoveWatch } from './shard-move-watch.js';

/** The plain data that a replica is spawned with. */
interface ContentReplicaInput extends RsmSpawnInput {
  /** Absent, like the other fields, in a store with a fixed layout. */
  readonly gid?: GroupId;
  readonly shards: number;
  readonly mover: MoverOptions;
}

/**
 * Syncs the log after every step of a shard move, even if `fsync` is off. The source group deletes
 * a shard once the destination confirms that it has stored the shard. The destination's copy must
 * therefore survive a power failure.
 */
class SecureGroup extends GroupMachine {
  /** Called after each entry that may be a step of a shard move. */
  onStep: (index: number) => void = () => {};
  readonly #secure: () => void;
  readonly #publisher: Publisher | undefined;

  constructor(options: GroupOptions, secure: () => void, publisher: Publisher | undefined) {
    super(options);
    this.#secure = secure;
    this.#publisher = publisher;
    if (publisher?.servesShard) publisher.servesShard = (shard) => !!this.slots[shard]?.serving;
  }

  protected override execute(command: GroupCommand, context: ApplyContext): Uint8Array {
    const result = super.execute(command, context);
    if (command.type === 'operate') return result;
    this.#secure();
    this.onStep(context.index);
    return result;
  }

  protected override perform(shard: Shard, effect: ShardEffect, context: StepContext): void {
    const perform = (): void => super.perform(shard, effect, context);
    // The source group already published the events of the replayed entries.
    if (effect.type === 'replay' && this.#publisher !== undefined) this.#publisher.quietly(perform);
    else perform();
  }
}

/** Makes the state machine of one shard. */
type CreateWithPublisher<S> = (shard: Shard, shards: number, publisher: S) => StateMachine;

/**
 * Creates the `BindingFactory` of a replica. If `newPublisher` is given, each incarnation gets
 * its own publisher, which is passed to the shards' state machines.
 */
export function contentReplica<S extends Publisher | undefined = undefined>(
  createOne: CreateWithPublisher<S>,
  newPublisher: () => S = () => undefined as S,
  checks?: SnapshotChecks,
): (input: unknown) => ActorBinding {
  return (input) => {
    const { gid, shards, mover, rsm } = input as ContentReplicaInput;
    const { sessionTtlMicros } = rsm;
    return workingReplicaBinding(input, ({ thread }, probe) => {
      const publisher = newPublisher();
      const watcherCount = (): number | undefined => publisher?.watcherCount;
      if (gid === undefined) {
        const work = publisher && { work: new PublishingWork(undefined, publisher) };
        return { machine: createOne(0, 1, publisher), checks, watcherCount, ...work };
      }
      const create = (shard: Shard): StateMachine => createOne(shard, shards, publisher);
      const options = { gid, shards, sessionTtlMicros, create };
      const machine = new SecureGroup(options, () => thread?.secureLog(), publisher);
      if (thread !== undefined && probe !== undefined) {
        const moves = new ShardMoveWatch(thread.report);
        machine.onStep = (index) => moves.stepped(machine.slots, probe.isReplayed(index));
      }
      const work = new Mover(machine, mover);
      return {
        machine,
        checks,
        watcherCount,
        work: publisher === undefined ? work : new PublishingWork(work, publisher),
      };
    });
  };
}
