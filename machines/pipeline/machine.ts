/** The statechart of a pipeline replica. Roles are configured; there are no elections. */
import { setup } from 'xstate';
import { BOUNDED, reducerFor } from '../reducer.js';
import type { PipelineContext, PipelineEffect, PipelineEvent, PipelineInput } from './messages.js';
import {
  append,
  armHeartbeat,
  beginEpoch,
  countAcknowledgement,
  countOwnDisk,
  propose,
  sendHeartbeats,
} from './replication.js';

const on = reducerFor<PipelineContext, PipelineEvent, PipelineEffect>();

export const pipelineMachine = setup({
  types: {} as {
    context: PipelineContext;
    events: PipelineEvent;
    emitted: PipelineEffect;
    input: PipelineInput;
  },
  guards: { isLeader: ({ context }) => context.followers.length > 0 },
  actions: {
    beginEpoch: on('*', beginEpoch),
    startHeartbeat: on('*', (context) => [context, [armHeartbeat(context)]]),
    propose: on('propose', propose),
    append: on('append', append),
    countAcknowledgement: on('appendResult', countAcknowledgement),
    countOwnDisk: on('persisted', countOwnDisk),
    sendHeartbeats: on('heartbeat', sendHeartbeats),
  },
}).createMachine({
  id: 'pipeline',
  meta: { labels: 'descriptions' },
  description: 'One replica of a replicated log with a fixed leader.',
  options: BOUNDED,
  context: ({ input }) => initialContext(input),
  initial: 'starting',
  states: {
    starting: {
      description: 'Takes its role from the configuration.',
      always: [
        { description: 'configured as leader', guard: 'isLeader', target: 'beginning' },
        { description: 'configured as follower', target: 'follower' },
      ],
    },
    beginning: {
      description: 'Persists a new epoch before sending any message.',
      meta: { source: 'Raft §5.1: a term is used once' },
      entry: 'beginEpoch',
      on: {
        persisted: { description: 'epoch is on disk', target: 'leader', actions: 'countOwnDisk' },
      },
    },
    leader: {
      description: 'Appends proposals and replicates them, in parallel with its own disk write.',
      meta: { source: 'Raft §5.3, thesis §10.2.1', timers: { heartbeat: 'heartbeatMicros' } },
      tags: 'acceptsProposals',
      entry: 'startHeartbeat',
      on: {
        propose: { actions: 'propose' },
        appendResult: { actions: 'countAcknowledgement' },
        persisted: { actions: 'countOwnDisk' },
        heartbeat: { actions: 'sendHeartbeats' },
      },
    },
    follower: {
      description: 'Appends entries that continue its log, and acknowledges them once durable.',
      meta: { source: 'Raft §5.3' },
      on: {
        append: { actions: 'append' },
      },
    },
  },
});

function initialContext(input: PipelineInput): PipelineContext {
  const { id, leader, replicas, heartbeatMicros, lastIndex, bases } = input;
  const others = id === leader ? replicas.filter((replica) => replica !== id) : [];
  return {
    id,
    epoch: bases.at(-1)?.[0] ?? 0,
    bases,
    heartbeatMicros,
    lastIndex,
    writeCount: 0,
    durableIndex: lastIndex,
    commitIndex: 0,
    followers: others.map((other) => [
      other,
      { matchIndex: 0, nextIndex: lastIndex + 1, cut: null },
    ]),
  };
}
