/**
 * Instrumented group and controller replicas. They report everything that they execute, restore or
 * write to the checkers.
 */

import type { ClientHost } from '../../../../actors/client/host.js';
import { concatenate } from '../../../../actors/codec/bytes.js';
import { controllerWork } from '../../../../actors/mover/balancer.js';
import type { Mover, MoverOptions } from '../../../../actors/mover/mover.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import type { LeaderWork } from '../../../../actors/rsm/leader-work.js';
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import type { Pace, RsmHost, RsmOptions } from '../../../../actors/rsm/rsm.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { ApplyContext, StateMachine } from '../../../../actors/rsm/state-machine.js';
import {
  ControllerMachine,
  type ControllerOptions,
} from '../../../../actors/shards/controller-machine.js';
import type { GroupCommand, StepContext } from '../../../../actors/shards/group-commands.js';
import { GroupMachine, type GroupOptions } from '../../../../actors/shards/group-machine.js';
import { ShardSlot } from '../../../../actors/shards/shard-slot.js';
import { timeIn } from '../../../../actors/shards/shard-time.js';
import type {
  GroupId,
  Shard,
  ShardConfiguration,
} from '../../../../machines/shards/configuration.js';
import {
  isSettled as isShardSettled,
  type ShardEffect,
  type ShardEvent,
  serves,
} from '../../../../machines/shards/shard.js';
import type { SimPortContext, SimPorts } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import {
  CheckedRsm,
  completionsOf,
  ObservedReplicated,
  replayBudgetOf,
  snapshotsOf,
} from '../kv/checked-rsm.js';
import { foldResult, NO_EFFECTS } from '../kv/effects.js';
import type { WallClocks } from '../kv/wall-clocks.js';
import { RestoreChecker } from '../restore/checker.js';
import { shardsSubject } from '../restore/subjects.js';
import { smallLog } from '../small-log.js';
import type { At, ShardsChecker } from './checker.js';
import type { ControllerChecker } from './controller-checker.js';

/** The number of snapshot chunks that are written between two pauses. */
const CHUNKS_AT_ONCE = 8;

/** Command codes from `actors/shards/group-commands.ts`. */
const CHUNK = 3;
const SEPARATE_CLOCKS = 8;

/** Component factories. Injected bugs replace them with faulty variants. */
export interface ShardParts {
  readonly group: typeof WatchedGroup;
  readonly mover: typeof Mover;
  readonly controller: typeof WatchedController;
  readonly clientHost: (host: ClientHost) => ClientHost;
}

export interface Cluster {
  /** 0: the controller. */
  readonly gid: GroupId;
  readonly checker: ShardsChecker;
  readonly rsm: RsmOptions;
  readonly shards: number;
  readonly mover: MoverOptions;
  /** The controller's options; the product's own by default. */
  readonly history?: Omit<ControllerOptions, 'shards'> | undefined;
  /** How much a turn restores or executes; the product's own by default. */
  readonly pace?: Pace | undefined;
  /** Creates the state machine of a shard. */
  readonly create: (shard: Shard) => StateMachine;
  /** Adds to the work of a group's leader. */
  readonly work?: (mover: Mover, group: GroupMachine) => LeaderWork;
  readonly parts: ShardParts;
  /** See `CheckedParts.clocks`. */
  readonly clocks?: WallClocks;
}

function wholeOf(state: Uint8Array | Iterable<Uint8Array>): Uint8Array {
  return state instanceof Uint8Array ? state : concatenate([...state]);
}

/** Reports to the checker while it is the most advanced replica of its group. */
export class WatchedGroup extends GroupMachine {
  readonly #checker: ShardsChecker;
  readonly #name: string;
  #at: At | undefined;
  #effects = NO_EFFECTS;

  constructor(options: GroupOptions, checker: ShardsChecker, name: string) {
    super(options);
    this.#checker = checker;
    this.#name = name;
    for (const [shard, slot] of this.slots.entries()) slot.step = (it) => this.step(shard, it);
  }

  /** Called before each entry. The first replica to apply the entry sets the expected result. */
  begin(index: number): void {
    const at = { gid: this.gid, name: this.#name, index };
    this.#at = this.#checker.isAhead(at) ? at : undefined;
    this.#effects = NO_EFFECTS;
    // Report it first, because the replica may crash while it replies.
    this.#checker.executed(at);
  }

  /** All replicas of a group must get the same results from an entry (S19). */
  end(index: number): void {
    this.#checker.ended({ gid: this.gid, name: this.#name, index }, this.#effects);
  }

  /** Takes the total pause of each served shard. Only a shard's own move may add to it (S46). */
  checkPauses(before: readonly (number | undefined)[], after: typeof before): void {
    const shard = after.findIndex((it = -Infinity, at) => it > (before[at] ?? Infinity));
    if (shard >= 0)
      this.#checker.fail('S46', `${this.#name} paused the TTLs of shard ${shard} without a move`);
  }

  override apply(bytes: Uint8Array, context: ApplyContext): Uint8Array {
    if (this.#at !== undefined && (bytes[0] ?? 0) >= CHUNK && bytes[0] !== SEPARATE_CLOCKS) {
      this.#checker.executedStep(this.gid, bytes);
    }
    return super.apply(bytes, context);
  }

  protected override execute(command: GroupCommand, context: ApplyContext): Uint8Array {
    const isSettled = this.slots.every(({ state }) => isShardSettled(state));
    const before = this.configuration;
    const content = command.type === 'operate' ? this.slots[command.shard]?.serving : undefined;
    const result = super.execute(command, context);
    const at = this.#at;
    if (at !== undefined && command.type === 'configure' && this.configuration !== before) {
      this.#checker.configured(at, this.configuration.number, isSettled);
    }
    if (at !== undefined && command.type === 'operate' && content !== undefined) {
      const { timeMicros } = content;
      this.#checker.operated(at, command.shard, command.entry, { timeMicros, answer: result });
    }
    // The rest of a freeze's result exists only on the replica that served the copy.
    const common = command.type === 'freeze' ? result.subarray(0, 1) : result;
    this.#effects = foldResult(this.#effects, common);
    return result;
  }

  /** Every step of a shard's statechart passes through here. */
  protected step(shard: Shard, event: ShardEvent): readonly ShardEffect[] {
    const effects = ShardSlot.prototype.step.call(this.slots[shard], event);
    const state = this.slots[shard]?.state;
    if (this.#at !== undefined && state !== undefined) {
      this.#checker.stepped(this.#at, { shard, state, event });
    }
    return effects;
  }

  protected override perform(shard: Shard, effect: ShardEffect, context: StepContext): void {
    const at = this.#at;
    const slot = this.slots[shard];
    const number = slot?.state.context.number ?? 0;
    super.perform(shard, effect, context);
    if (at === undefined || slot === undefined) return;
    if (effect.type === 'drop') this.#checker.dropped(at, { shard, number });
    if (slot.content === undefined) return;
    const { content } = slot;
    if (effect.type === 'freeze') {
      this.#checker.advanced(shard, content.timeMicros);
      this.#checker.frozen(at, { shard, number }, wholeOf(content.snapshot()));
    }
    if (effect.type === 'replay' && slot.state.value === 'claiming') {
      this.#checker.installed(at, { shard, number }, wholeOf(content.snapshot()));
    }
  }

  override advance(context: ApplyContext): void {
    super.advance(context);
    if (this.#at === undefined) return;
    for (const [shard, { serving }] of this.slots.entries()) {
      if (serving !== undefined) this.#checker.advanced(shard, serving.timeMicros);
    }
  }
}

export class WatchedController extends ControllerMachine {
  readonly #checker: ControllerChecker;
  readonly #name: string;

  constructor(options: ControllerOptions, { controller }: ShardsChecker, name: string) {
    super(options);
    this.#checker = controller;
    this.#name = name;
  }

  override apply(bytes: Uint8Array): Uint8Array {
    // The controller's log is rarely long enough for a snapshot, so one replica always uses one.
    if (this.#name === 'c2') this.restore(this.snapshot());
    const before = { newest: this.newest };
    const result = super.apply(bytes);
    if (this.newest !== before.newest) this.changed(before.newest);
    this.#checker.executed(this.#name, { bytes, result, before, after: this });
    return result;
  }

  /** Called when `newest` has replaced `_before`. An injected bug can alter `newest` here. */
  protected changed(_before: ShardConfiguration): void {}
}

/** Notifies the group before and after each entry. */
class GroupReplicated extends ObservedReplicated {
  override apply(...args: Parameters<Replicated['apply']>): Uint8Array | undefined {
    const { machine } = this;
    if (!(machine instanceof WatchedGroup)) return super.apply(...args);
    const [index] = args;
    machine.begin(index);
    const pausesOf = () => {
      return machine.slots.map(
        ({ serving }) => serving && serving.offsetMicros - this.offsetMicros,
      );
    };
    const before = pausesOf();
    const answer = super.apply(...args);
    machine.checkPauses(before, pausesOf());
    machine.end(index);
    return answer;
  }
}

export class ShardsRsm extends CheckedRsm {
  readonly #cluster: Cluster;

  constructor(machine: StateMachine, cluster: Cluster, host: RsmHost, context: SimPortContext) {
    const { rsm: options, pace, clocks, gid } = cluster;
    const replicated = new GroupReplicated(machine, new Sessions(options.sessionTtlMicros));
    super({ replicated, options, pace, clocks, logName: `group ${gid}` }, host, context);
    this.#cluster = cluster;
  }

  get machine(): StateMachine {
    return this.replicated.machine;
  }

  /** A shard's time is the one that an operation would see, whether or not one has come. */
  protected override times(): ReturnType<CheckedRsm['times']> {
    const { machine, lastApplied: index, timeMicros, offsetMicros } = this.replicated;
    const slots = machine instanceof GroupMachine ? machine.slots : [];
    const shards = slots.flatMap(({ serving, state }, shard) => {
      // Only the owner has the shard's time. Other checks report a frozen copy that serves.
      if (!serves(state) || serving === undefined || serving.timeMicros === 0) return [];
      const seen = timeIn(serving, { index, timeMicros, offsetMicros }).timeMicros;
      return [[`shard ${shard}`, Math.max(seen, serving.timeMicros)] as const];
    });
    return [...super.times(), ...shards];
  }

  /** Compares the state with that of the other replicas. */
  checkState(
    bytes = wholeOf(this.replicated.snapshot()),
    index = this.replicated.lastApplied,
  ): void {
    const { gid, checker } = this.#cluster;
    checker.snapshot(this.context.name, index, bytes, gid);
  }
}

export function restoreCheckerOf(sim: Simulation, cluster: Cluster): RestoreChecker {
  const { gid, shards, history, create, rsm } = cluster;
  const { sessionTtlMicros } = rsm;
  const subject = shardsSubject({ gid, shards, history, create, sessionTtlMicros });
  return new RestoreChecker(sim, gid === 0 ? 'the controller' : `group ${gid}`, subject);
}

export function replicaPorts(cluster: Cluster, restores?: RestoreChecker): SimPorts {
  const { work = (mover) => mover } = cluster;
  return (context) => {
    const log = smallLog(context.archive);
    const machine = machineOf(cluster, context.name);
    const checkState = (index: number, whole: Uint8Array) => service.checkState(whole, index);
    const snapshots = new SnapshotStore();
    const host: RsmHost = {
      log,
      complete: completionsOf(context),
      snapshot: snapshotsOf(context, CHUNKS_AT_ONCE, () => service, checkState),
      replay: replayBudgetOf(context, snapshots),
      ...(machine instanceof GroupMachine && {
        work: work(new cluster.parts.mover(machine, cluster.mover), machine),
      }),
      ...(machine instanceof ControllerMachine && { work: controllerWork(machine, cluster.mover) }),
    };
    const service: ShardsRsm = new ShardsRsm(machine, cluster, host, context);
    restores?.watch(service.replicated);
    context.onStop(() => service.shutDown());
    return { log, snapshots, service };
  };
}

function machineOf(cluster: Cluster, name: string): StateMachine {
  const { gid, checker, shards, rsm, parts, create, history } = cluster;
  if (gid === 0) return new parts.controller({ shards, ...history }, checker, name);
  const { sessionTtlMicros } = rsm;
  return new parts.group({ gid, shards, sessionTtlMicros, create }, checker, name);
}
