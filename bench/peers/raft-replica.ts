/**
 * The replica of `bench throughput`: a Raft node with the same map state machine as the other
 * pipelines. The proposer gets one reply, after its command is applied.
 */
import { defineActor } from '../../actors/define-actor.js';
import { LogCache } from '../../actors/log-cache.js';
import { NumberTable } from '../../actors/number-table.js';
import type { Caller } from '../../actors/raft/clients.js';
import { commandOf } from '../../actors/raft/entries.js';
import {
  type RaftPorts,
  type RaftService,
  type RaftSpawnInput,
  raftActor,
  raftPorts,
} from '../../actors/raft/raft-actor.js';
import { entriesIn } from '../../actors/raft/records.js';
import { raftMachine } from '../../machines/raft/machine.js';
import type { ActorBinding } from '../../src/runtime/host/binding.js';
import { PipelineMap } from './pipeline-map.js';

interface ReplicaPorts extends RaftPorts {
  /** The callers of this node's own proposals, by log index. */
  readonly callers: NumberTable<Caller>;
  readonly map: PipelineMap;
}

/** The `apply` effect below replies directly, so the service is never called. */
const UNUSED: RaftService = { apply: () => {}, restore: () => {} };

const definition = defineActor<typeof raftMachine, ReplicaPorts, RaftSpawnInput>(raftMachine, {
  ...raftActor,
  perform: {
    ...raftActor.perform,
    admit: ({ first, waiters }, { callers }) => {
      for (const [offset, waiter] of waiters.entries()) {
        callers.set(first + offset, waiter as Caller);
      }
    },
    apply: ({ first, last }, { log, callers, map, router }) => {
      log.forEach(first, last, (index, entry) => {
        const command = commandOf(entry);
        if (command === null) return;
        const payload = map.apply(index, command);
        const caller = callers.get(index);
        if (caller === undefined) return;
        callers.delete(index);
        const { client: to, correlation } = caller;
        router.send({ to, kind: 'raftProposeResult', payload, rpc: 'reply', correlation });
      });
    },
  },
});

export const replica: ActorBinding = {
  definition,
  ports: ({ thread }) => {
    // As in every node, only the latest entries stay in memory.
    const log = new LogCache({ archive: entriesIn(thread?.archive) });
    return { ...raftPorts(UNUSED, {}, log), callers: new NumberTable(), map: new PipelineMap() };
  },
};
