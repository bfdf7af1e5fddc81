/**
 * The labels in the pictures of a job and of a store. Each comes from the state of the actor that
 * it describes, because after a fault the other actors can have an outdated view of that actor.
 */

import type { Address } from '../../../../actors/ports.js';
import type { MrWorkerContext } from '../../../../machines/mapreduce/mr-worker.js';
import type {
  GroupOverview,
  ShardHolder,
  ShardsOverview,
} from '../../../../machines/shards/overview.js';
import type { AttemptPicture, TaskPicture } from '../../sim/pictures.js';
import { hasCrashed } from './actor-state.js';
import { canCommit, coordinatorAt, isIsolated, latestLeader, type Moment } from './reach.js';
import { isServed } from './shard-owners.js';
import { isWorker, tasksOf } from './tasks.js';

type Fault = 'down' | 'paused' | 'stalled' | 'cut off' | 'unreachable';

/** Names the fault of an actor. Undefined if it is healthy, has not started or has finished. */
export function faultOf(moment: Moment, actor: Address): Fault | undefined {
  const { recording, position } = moment;
  const { servers } = recording;
  const state = recording.stateOf(actor, position);
  if (servers.isUnreachable(servers.serverOf(actor), position)) return 'unreachable';
  if (state.status === 'down') return hasCrashed(state) ? 'down' : undefined;
  if (state.status === 'paused') return isWorker(actor) ? 'stalled' : 'paused';
  return isIsolated(moment, actor) ? 'cut off' : undefined;
}

export function coordinatorText(moment: Moment, actor: Address): string {
  const all = tasksOf(moment.recording.stateOf(actor, moment.position).snapshot);
  const isMapping = all.some(({ name, value }) => name.startsWith('map') && value !== 'done');
  const kind = isMapping ? 'map' : 'reduce';
  const tasks = all.filter(({ name }) => name.startsWith(kind));
  const done = tasks.filter(({ value }) => value === 'done').length;
  const progress = all.length === 0 ? 'starts' : `${done} of ${tasks.length} ${kind}s done`;
  return faultOf(moment, actor) ?? progress;
}

/** `isBusy` overrides the worker's own state, unless the worker has a fault or has exited. */
export function workerText(moment: Moment, worker: Address, isBusy?: boolean): string {
  const { value, hasStopped } = moment.recording.stateOf(worker, moment.position);
  const fault = faultOf(moment, worker);
  if (fault !== undefined) return fault;
  if (value === 'orphaned') return 'gave up';
  if (value === 'dismissed' || hasStopped) return 'exited';
  if (!(isBusy ?? value === 'running')) return 'waits';
  // On threads, a worker can finish many tasks between two samples.
  const task = workerAt(moment, worker)?.assignment?.task;
  return task && moment.recording.isSimulated ? `runs ${task.kind} ${task.index}` : 'runs a task';
}

/** A task's state exists only in the coordinator's memory, which a crash loses. */
export function taskText(moment: Moment, { value }: TaskPicture): string {
  const { snapshot, remains } = coordinatorAt(moment);
  return remains && !snapshot ? `was ${value}` : value;
}

/** An attempt stays `live` until the coordinator learns that it has ended. */
export function attemptText(moment: Moment, { id, worker, status }: AttemptPicture): string {
  if (status !== 'live') return status === 'won' ? '✓' : 'lost';
  const { assignment, report } = workerAt(moment, worker) ?? {};
  const hasExited = moment.recording.stateOf(worker, moment.position).value === 'orphaned';
  const afterward = report?.attempt === id && !hasExited ? 'reports' : 'lost';
  return faultOf(moment, worker) ?? (assignment?.id === id ? 'working' : afterward);
}

function workerAt({ recording, position }: Moment, worker: Address): MrWorkerContext | undefined {
  const { snapshot } = recording.stateOf(worker, position);
  return (snapshot as { context?: MrWorkerContext } | undefined)?.context;
}

/** Says why a Raft group cannot commit, or else counts its faults. Empty for a healthy group. */
export function troubleText(moment: Moment, names: readonly Address[]): string {
  if (!canCommit(moment, names)) {
    const all = new Set(names.map((name) => faultOf(moment, name)));
    if (all.size === 1 && !all.has(undefined)) return [...all].join();
    // A server that the library started does not report its replicas.
    if (!names.some((name) => moment.recording.actors.includes(name))) return 'not reported';
    const leader = latestLeader(moment, names)?.context.id;
    if (leader === undefined) return 'no leader';
    const fault = faultOf(moment, leader);
    return fault === undefined ? 'no majority' : `leader ${fault}`;
  }
  const faults = names.flatMap((name) => faultOf(moment, name) ?? []);
  if (faults.length === 0) return '';
  return `${faults.length} ${new Set(faults).size === 1 ? faults[0] : 'faulty'}`;
}

/** True for a group on threads that has left its store, and has stopped its replicas. */
export function hasLeft({ recording, position }: Moment, names: readonly Address[]): boolean {
  const states = names.map((name) => recording.stateOf(name, position));
  return states.some((it) => it.hasStopped) && states.every(({ status }) => status === 'down');
}

/** True if the copy's group would serve the shard, but cannot commit. */
export function isOffline(moment: Moment, holder: ShardHolder): boolean {
  const { groups = [] } = moment.recording.shardsAt(moment.position) ?? {};
  const { servers = [] } = groups.find(({ gid }) => gid === holder.gid) ?? {};
  const isReported = servers.some((name) => moment.recording.actors.includes(name));
  return isServed(holder) && isReported && !canCommit(moment, servers);
}

/** Empty for a group that is in the newest configuration. */
export function membershipText({ shards }: ShardsOverview, group: GroupOverview): string {
  if (group.isMember) return '';
  const copies = shards.flatMap(({ holders }) => holders.filter(({ gid }) => gid === group.gid));
  return copies.some(({ value }) => value !== 'deleting') ? 'leaving' : 'not a member';
}
