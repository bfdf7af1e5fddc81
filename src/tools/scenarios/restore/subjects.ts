/** The replicated states that `RestoreChecker` checks, and what their hosts read from them. */
import { KvMachine } from '../../../../actors/kv/kv-machine.js';
import {
  ReplicatedJob,
  type ReplicatedJobInput,
} from '../../../../actors/mapreduce/replicated-job.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import {
  ControllerMachine,
  type ControllerOptions,
} from '../../../../actors/shards/controller-machine.js';
import { decodeGroupQuery } from '../../../../actors/shards/group-commands.js';
import { GroupMachine, type GroupOptions } from '../../../../actors/shards/group-machine.js';
import type { RestoreSubject } from './checker.js';

export function kvSubject(sessions: () => Sessions): RestoreSubject<KvMachine> {
  return {
    machine: (notify) => new KvMachine({ wholeBytesMax: 200, chunkBytes: 60, notify }),
    sessions,
    inspect: (machine) => ({ 'memory use': machine.memoryUse() }),
  };
}

/** A group of the sharded store. Group 0 is the controller. */
export function shardsSubject(
  options: GroupOptions & { readonly history?: Omit<ControllerOptions, 'shards'> | undefined },
): RestoreSubject {
  const { gid, shards, history, sessionTtlMicros } = options;
  const sessions = (): Sessions => new Sessions(sessionTtlMicros);
  if (gid === 0) {
    const machine = (): ControllerMachine => new ControllerMachine({ shards, ...history });
    return { machine, sessions, inspect: inspectController };
  }
  return {
    machine: () => new GroupMachine(options),
    sessions,
    inspect: inspectGroup,
    // Only the leader has the copy from which another group pulls a shard, and the shards' rates.
    isReplicated: (bytes) => {
      const query = decodeGroupQuery(bytes);
      return query.type === 'status' ? !query.withUsage : query.type !== 'pull';
    },
  };
}

function inspectController(machine: ControllerMachine): Record<string, unknown> {
  const { newest, oldest, complete, layout } = machine;
  return { configuration: newest, history: { oldest, complete }, layout };
}

function inspectGroup(machine: GroupMachine): Record<string, unknown> {
  const { configuration, settled, isOutside, needsSeparateClocks, slots } = machine;
  return {
    configuration,
    progress: { settled, isOutside, needsSeparateClocks },
    shards: slots.map(({ state, staged, content }) => ({
      state,
      staged: staged.length,
      peers: machine.serversOf(state.context.peer),
      time: [content?.timeMicros, content?.offsetMicros],
      sessions: content?.sessionCount,
    })),
  };
}

export function jobSubject(input: ReplicatedJobInput): RestoreSubject<ReplicatedJob> {
  return {
    machine: () => new ReplicatedJob(input),
    sessions: () => new Sessions(0),
    inspect: ({ state: { status, value, context } }) => ({ status, state: value, context }),
  };
}
