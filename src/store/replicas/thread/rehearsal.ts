/**
 * Runs a few failovers in a throwaway group, so that V8 has compiled their code before the first
 * real one. A follower has never run the code of a candidate or a leader, and compiling it would
 * take most of the time in which clients wait.
 *
 * The group exists only in memory. It has its own clock, and no access to the network or the disk.
 */
import { Actor } from '../../../../actors/actor.js';
import { LogCache } from '../../../../actors/log-cache.js';
import type { Envelope, Input, Micros, Outgoing } from '../../../../actors/ports.js';
import { encodeAdminRequest } from '../../../../actors/raft/clients.js';
import type { LeaderDown } from '../../../../actors/raft/inbox.js';
import { SnapshotStore } from '../../../../actors/raft/snapshot-store.js';
import { Replicated } from '../../../../actors/rsm/replicated.js';
import { defaultPace, Rsm } from '../../../../actors/rsm/rsm.js';
import { type RsmPorts, type RsmSpawnInput, rsmActor } from '../../../../actors/rsm/rsm-actor.js';
import { Sessions } from '../../../../actors/rsm/sessions.js';
import type { StateMachine } from '../../../../actors/rsm/state-machine.js';
import { encodeCommand } from '../../../../actors/rsm/wire.js';
import type { raftMachine } from '../../../../machines/raft/machine.js';
import type { RaftContext } from '../../../../machines/raft/state.js';

const NODES = ['a', 'b', 'c'];
const CLIENT = 'client';
/** A follower whose timer fires later than this assumes that it was paused itself. */
const TICK_MICROS = 8_000;
/** This bounds the wait if the options disable fast failover. */
const TICKS_MAX = 30;
const NOTHING = new Uint8Array(0);
const NO_STATE: StateMachine = {
  apply: () => NOTHING,
  read: () => NOTHING,
  snapshot: () => NOTHING,
  restore: () => {},
};

/** The leader is stopped with a handover, is killed, or freezes. */
const FAILURES = ['stop', 'kill', 'stop', 'freeze'] as const;

/** Returns the group's last term. */
export function rehearseFailovers({ options, rsm }: RsmSpawnInput): number {
  const configuration = { voters: NODES, outgoing: [], learners: [], learnersNext: [] };
  const group = new ThrowawayGroup({ options, rsm, configuration, beginTogether: true });
  for (const failure of FAILURES) {
    group.tickUntil(() => group.contexts.every((it) => it.leaderId === group.leader()?.id));
    // The followers learn the leader's timing from these writes.
    for (let tick = 0; tick < 4; tick++) group.tick();
    const leader = group.leader();
    if (leader === undefined) break;
    const others = NODES.filter((it) => it !== leader.id);
    if (failure === 'stop') {
      const payload = encodeAdminRequest({ type: 'transfer', target: others[0] as string });
      group.send(CLIENT, { to: leader.id, kind: 'raftAdmin', payload, rpc: 'request' });
    } else group.down = leader.id;
    if (failure === 'kill') {
      const event: LeaderDown = { type: 'leaderDown', term: leader.currentTerm, isCertain: false };
      for (const node of others) group.give(node, { type: 'completed', port: 'hints', event });
    }
    group.tickUntil(() => others.includes(group.leader()?.id ?? ''));
    group.down = undefined;
  }
  return Math.max(...group.contexts.map((it) => it.currentTerm));
}

class ThrowawayGroup {
  /** The node that takes no turns, and receives no messages. */
  down: string | undefined;
  #now: Micros = 1;
  readonly #nodes = new Map<string, Actor<typeof raftMachine, RsmPorts, RsmSpawnInput>>();
  readonly #inputs: { readonly to: string; readonly input: Input }[] = [];

  constructor(input: RsmSpawnInput) {
    for (const name of NODES) {
      const log = new LogCache();
      const replicated = new Replicated(NO_STATE, new Sessions(input.rsm.sessionTtlMicros));
      const complete = (port: string, event: unknown): void => {
        this.give(name, { type: 'completed', port, event });
      };
      const host = { log, complete, snapshot: () => false };
      const node = new Actor(rsmActor, {
        ports: {
          log,
          snapshots: new SnapshotStore(),
          service: new Rsm(replicated, input.rsm, host, { pace: defaultPace() }),
          router: { send: (message) => this.send(name, message) },
          storage: { write: () => {}, forget: () => {} },
          logger: { log: () => {} },
        },
        clock: { now: () => this.#now },
        random: { uint32: () => 0 },
        commit: () => true,
        wakeAt: () => {},
      });
      node.start({ name, incarnation: 1, input, records: [] });
      this.#nodes.set(name, node);
    }
  }

  get contexts(): readonly RaftContext[] {
    return [...this.#nodes.values()].map((it) => it.state.context);
  }

  leader(): RaftContext | undefined {
    return this.contexts.find((it) => it.leader !== null && it.id !== this.down);
  }

  send(from: string, { to, kind, payload, rpc = 'none', correlation = 0 }: Outgoing): void {
    const bytes = new Uint8Array(Buffer.concat([payload].flat()));
    const envelope: Envelope = { from, to, kind, rpc, correlation, incarnation: 1, payload: bytes };
    this.give(to, { type: 'message', envelope });
  }

  give(to: string, input: Input): void {
    this.#inputs.push({ to, input });
  }

  tickUntil(isDone: () => boolean): void {
    for (let tick = 0; tick < TICKS_MAX && !isDone(); tick++) this.tick();
  }

  /** Advances the clock, sends a write to each node, and runs the nodes until they are idle. */
  tick(): void {
    this.#now += TICK_MICROS;
    for (const [name, node] of this.#nodes) {
      if (name !== this.down) node.turn([]);
      const payload = encodeCommand([NOTHING]);
      this.send(CLIENT, { to: name, kind: 'rsmSubmit', payload, rpc: 'request' });
    }
    // The loop also visits the inputs that these turns add.
    for (const { to, input } of this.#inputs) {
      if (to !== this.down) this.#nodes.get(to)?.turn([input]);
    }
    this.#inputs.length = 0;
  }
}
