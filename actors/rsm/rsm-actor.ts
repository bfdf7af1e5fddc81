/**
 * A replica of a replicated state machine: a Raft node and the service that applies its committed
 * entries. Both are in one actor, so a leader can commit, apply and answer in a single turn.
 */
import { raftMachine } from '../../machines/raft/machine.js';
import type { RaftEvent } from '../../machines/raft/messages.js';
import { type ActorDefinition, defineActor } from '../define-actor.js';
import { eventsOf } from '../raft/inbox.js';
import { defineRaftActor, type RaftPorts, type RaftSpawnInput } from '../raft/raft-actor.js';
import type { Rsm, RsmOptions } from './rsm.js';

export interface RsmPorts extends RaftPorts {
  readonly service: Rsm;
}

/** The spawn input of a replica. */
export interface RsmSpawnInput extends RaftSpawnInput {
  readonly rsm: RsmOptions;
  /** The memory that this replica's log may use; default: unlimited. */
  readonly logMemoryBytes?: number;
}

type Definition = ActorDefinition<typeof raftMachine, RsmPorts, RsmSpawnInput>;

/** Defines a replica around `raftMachine`, or around a variant with an injected bug. */
export function defineRsmActor(machine: typeof raftMachine): Definition {
  const raft = defineRaftActor(machine);
  return defineActor<typeof raftMachine, RsmPorts, RsmSpawnInput>(machine, {
    ...raft,
    boot: (boot, ports) => {
      ports.service.begin(ports.router);
      ports.service.beginTurn(boot.now);
      return raft.boot(boot, ports);
    },
    receive: (inputs, turn, ports) => {
      const events: RaftEvent[] = [];
      const rest = ports.service.receive(inputs, turn, ports, events);
      if (rest.length === 0) return events;
      const others = eventsOf(rest, turn, ports);
      // A leader handles Raft's events first, to learn whether it is still the leader. Any other
      // node handles client requests first, so that it refuses them even if it wins an election in
      // this turn. Its proposals would not carry a valid time.
      return ports.service.leads ? [...others, ...events] : [...events, ...others];
    },
    perform: {
      ...raft.perform,
      apply: (effect, ports) => {
        raft.perform.apply(effect, ports);
        ports.service.settle(ports.timers);
      },
      trimLog: (effect, ports) => {
        raft.perform.trimLog(effect, ports);
        // A snapshot may be due now, because it would compact a larger share of the log.
        ports.service.settle(ports.timers);
      },
      admit: (effect, { service }) => service.admitted(effect),
      refuse: (effect, { service }) => service.refused(effect),
      answerReads: ({ waiters }, { service }) => service.readsConfirmed(waiters),
    },
  });
}

export const rsmActor = defineRsmActor(raftMachine);
