/**
 * The lifecycles of a group and of a replica, as the controller tracks them. Every event is an
 * entry in the controller's log. A server may remove a replica's files only after one of these
 * charts has reached `retired`, and no transition leaves that state.
 */
import { type AnyStateMachine, setup } from 'xstate';
import type { Ignored } from '../chart.js';
import { createResolver, createStepper } from '../step.js';

export type GroupState = 'starting' | 'ready' | 'joining' | 'serving' | 'leaving' | 'retired';

export type GroupEvent =
  | 'joinRequested'
  | 'leaveRequested'
  | 'membersCommitted'
  | 'startFailed'
  | 'batchReady'
  | 'shardsArrived'
  | 'shardsHandedOver';

export type ReplicaState = 'adding' | 'voting' | 'removing' | 'retired';

export type ReplicaEvent = 'removeRequested' | 'membersCommitted' | 'replaced';

const meta = { source: 'docs/inside/topology.md#lifecycles' };

export const groupMachine = setup({
  types: {} as { events: { type: GroupEvent } },
}).createMachine({
  id: 'group',
  meta: { labels: 'descriptions' },
  description: 'One generation of a group, from its join to the removal of its files.',
  initial: 'starting',
  states: {
    starting: {
      description: 'Servers start the replicas. The group owns no shards.',
      meta,
      on: {
        membersCommitted: { target: 'ready', description: 'elects a leader' },
        leaveRequested: { target: 'retired', description: 'admin leave' },
        startFailed: { target: 'retired', description: 'a replica cannot start' },
      },
    },
    ready: {
      description: 'Has a leader, and waits for the other groups of the same command.',
      meta,
      on: {
        batchReady: { target: 'joining', description: 'all new groups are ready' },
        leaveRequested: { target: 'retired', description: 'admin leave' },
      },
    },
    joining: {
      description: 'Is in the newest configuration, and receives its shards.',
      meta,
      on: {
        shardsArrived: { target: 'serving', description: 'shards have arrived' },
        leaveRequested: { target: 'leaving', description: 'admin leave' },
      },
    },
    serving: {
      description: 'Owns its share of the shards.',
      meta,
      on: { leaveRequested: { target: 'leaving', description: 'admin leave' } },
    },
    leaving: {
      description: 'Hands its shards to the other groups.',
      meta,
      on: {
        shardsHandedOver: { target: 'retired', description: 'owns no shard' },
        joinRequested: { target: 'joining', description: 'admin join' },
      },
    },
    retired: {
      description: 'Can never own a shard again. Servers move its files to retired/.',
      meta,
      type: 'final',
    },
  },
});

export const replicaMachine = setup({
  types: {} as { events: { type: ReplicaEvent } },
}).createMachine({
  id: 'replica',
  meta: { labels: 'descriptions' },
  description: 'A replica that is added to a running group. The first replicas begin as voters.',
  initial: 'adding',
  states: {
    adding: {
      description: 'Runs and catches up. The group is asked to make it a voter.',
      meta,
      on: {
        membersCommitted: { target: 'voting', description: 'becomes a voter' },
        removeRequested: { target: 'removing', description: 'addition is cancelled' },
      },
    },
    voting: {
      description: 'Is a voter of its group.',
      meta,
      on: {
        removeRequested: { target: 'removing', description: 'admin remove-replica' },
        replaced: { target: 'retired', description: 'is replaced' },
      },
    },
    removing: {
      description: 'Keeps running, because it may still be a voter. The group is asked to drop it.',
      meta,
      on: { membersCommitted: { target: 'retired', description: 'removal commits' } },
    },
    retired: {
      description: 'Can never be a member again. Its server moves its files to retired/.',
      meta,
      type: 'final',
    },
  },
});

/** Returns the next state. An event that the state does not handle leaves it unchanged. */
type Step<State, Event> = (state: State, event: Event) => State;

function stepOf<State extends string, Event extends string>(
  machine: AnyStateMachine,
): Step<State, Event> {
  const stepper = createStepper(machine);
  const resolve = createResolver(machine);
  return (state, type) => {
    if (state === 'retired') return state;
    return stepper.step(resolve(state, {}), { type })[0].value as State;
  };
}

export const stepGroup: Step<GroupState, GroupEvent> = stepOf(groupMachine);
export const stepReplica: Step<ReplicaState, ReplicaEvent> = stepOf(replicaMachine);

const repeated = 'A repeated command: the group is already doing this.';
const notJoined = 'The group is in no configuration yet.';
const started = {
  membersCommitted: 'Later membership changes concern only the replicas.',
  startFailed: 'A majority of the replicas has started.',
};
const joined = { ...started, batchReady: 'The group has already joined.' };
const staying = { ...joined, joinRequested: repeated, shardsHandedOver: 'The group is staying.' };
const waiting = { joinRequested: repeated, shardsArrived: notJoined, shardsHandedOver: notJoined };

export const ignoredByGroup: Ignored = {
  starting: { ...waiting, batchReady: 'The batch includes this group, which is not ready.' },
  ready: { ...waiting, ...started },
  joining: staying,
  serving: { ...staying, shardsArrived: 'They have already arrived.' },
  leaving: { ...joined, leaveRequested: repeated, shardsArrived: 'The group is leaving.' },
};

const notVoting = 'Only a voter is replaced.';

export const ignoredByReplica: Ignored = {
  adding: { replaced: notVoting },
  voting: { membersCommitted: 'The change concerned other replicas.' },
  removing: { replaced: notVoting, removeRequested: 'A repeated command.' },
};
