/** What the parts of `Links` need from their driver, their host, and the system's shared memory. */
import type { AnyEventObject, AnyStateMachine } from 'xstate';
import type { Address, Micros } from '../../../../actors/ports.js';
import { isMachine, nodesOf } from '../../../runtime/xstate/internals.js';
import { FOR_CHILD, innerTypeOf } from '../child-table.js';
import type { FatalWork } from '../fatal-work.js';
import { logicsOf } from '../logics.js';
import { partitionsOf, type SystemNames } from '../messaging/addresses.js';
import type { Rejection } from '../messaging/messages.js';
import type { Outbox } from '../outbox.js';
import type { KeptMessage } from '../storage/link-rows.js';
import type { RowKey } from '../storage/rows.js';

/** The positions in `LinkMemory.system`. */
export const SYSTEM_CELLS = {
  /** The size of all waiting messages and dead letters, as the sum of each driver's `backlog`. */
  backlog: 0,
  /** The time at which a poison guard has taken the mutex, or 0. */
  mutex: 1,
  /** Half of `maxMemory` in bytes, which limits the backlog. 0 on a single server without it. */
  backlogShare: 2,
  length: 3,
} as const;

/** The positions in `LinkMemory.own`. */
export const OWN_CELLS = {
  /** The size of the driver's waiting messages and dead letters, in the unit of `links.ts`. */
  backlog: 0,
  /** The numbers of its messages without an acknowledgment, held messages and dead letters. */
  outgoing: 1,
  held: 2,
  deadLetters: 3,
  length: 4,
} as const;

/** It is shared between threads, and outlasts the incarnations of a driver. */
export interface LinkMemory {
  readonly system: Int32Array;
  readonly own: Float64Array;
  /** The part of `outgoing` that goes to each local driver, by `LocalDriver.index`. */
  readonly outgoingTo: Int32Array;
}

/** A named actor or a partition of this server. */
export interface LocalDriver {
  /** Its position in the order of `place`. */
  readonly index: number;
  readonly isReliable: boolean;
  /** See `eventTestOf`. */
  handles(event: AnyEventObject): boolean;
}

/** Reports the messages of a driver's links to the observers of the system. */
export interface LinkTracer {
  /** A new packet is on disk. */
  sent(to: Address, packet: Uint8Array): void;
  /** The driver has found a packet in its log. */
  loaded(to: Address, packet: Uint8Array): void;
  /** The driver is about to handle a message. */
  received(from: Address, number: number, payload: Uint8Array): void;
}

export interface LinkHost {
  /** By their names in the router. */
  readonly drivers: ReadonlyMap<Address, LocalDriver>;
  readonly memory: LinkMemory;
  readonly tracer?: LinkTracer;
  /** False if the network loses frames only while their receiver is down, as in `testSystem`. */
  readonly probes: boolean;
  warn(event: string, message: string, fields: Readonly<Record<string, unknown>>): void;
}

export interface LinkDriver {
  /** The router's name of the actor or the partition. */
  readonly name: Address;
  readonly names: SystemNames;
  readonly host: LinkHost;
  readonly outbox: Outbox;
  readonly fatalWork: FatalWork;
  /** The driver's rows are on Raft. */
  readonly isReplicated: boolean;
  /** Adds a change to this turn's write, for which all later effects wait. Undefined deletes. */
  setRow(key: RowKey, value: Uint8Array | undefined): void;
  /** Sends at once, without waiting for the disk. */
  send(to: Address, payload: Uint8Array | readonly Uint8Array[]): void;
  /** Runs `work` in a later turn. */
  post(work: () => void): void;
  setTimer(name: string, micros: Micros): void;
  unixMs(): number;
  monotonicMs(): number;
  /** Passes a message to its actor or member. Returns undefined if the step has succeeded. */
  deliver(message: KeptMessage, options: { readonly mayCreate: boolean }): Rejection | undefined;
  /** Whether the driver has this actor or member. */
  exists(receiver: Address): boolean;
  /** Call this after each step. */
  isTurnOver(): boolean;
  /** A named actor that has crashed takes no more messages. */
  hasCrashed(): boolean;
}

/** The part of a system's definition that `localDriversOf` reads. */
export interface SystemMachines {
  readonly actors: Readonly<Record<string, { readonly machine: AnyStateMachine }>>;
  readonly families?: SystemMachines['actors'];
}

export function localDriversOf(
  { actors, families = {} }: SystemMachines,
  names: SystemNames,
): Map<Address, LocalDriver> {
  const drivers = new Map<Address, LocalDriver>();
  for (const [name, { machine }] of [...Object.entries(actors), ...Object.entries(families)]) {
    let test: LocalDriver['handles'] | undefined;
    const handles = (event: AnyEventObject): boolean => {
      test ??= eventTestOf(machine);
      return test(event);
    };
    for (const placed of names.families.has(name) ? partitionsOf(name) : [name]) {
      drivers.set(placed, { index: drivers.size, isReliable: names.reliable.has(name), handles });
    }
  }
  return drivers;
}

/**
 * Tests whether any state of the machine has a transition for an event. For an event that is
 * addressed to a child, the states of all child machines count instead.
 */
export function eventTestOf(root: AnyStateMachine): LocalDriver['handles'] {
  const inRoot = typeTestOf([root]);
  const inChild = typeTestOf(
    logicsOf(root)
      .map((it) => it.logic)
      .filter(isMachine),
  );
  return (event) => (event.type === FOR_CHILD ? inChild(innerTypeOf(event)) : inRoot(event.type));
}

/** As in XState, `a.*` matches `a` and `a.b`, and `*` matches everything. */
function typeTestOf(machines: readonly AnyStateMachine[]): (type: string) => boolean {
  const nodes = machines.flatMap((it) => [...nodesOf(it).values()]);
  const types = new Set(nodes.flatMap(({ transitions }) => [...transitions.keys()]));
  const prefixes = [...types].filter((it) => it.endsWith('*')).map((it) => it.slice(0, -1));
  return (type) => types.has(type) || prefixes.some((it) => `${type}.`.startsWith(it));
}
