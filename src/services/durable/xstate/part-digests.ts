/**
 * The hashes with which a host of release 0.4.0 compares its machine with a later deploy. They are
 * stored in each shape for such hosts, which may stay connected after an upgrade. This release reads
 * only the names of the parts.
 */
import { createHash } from 'node:crypto';
import type { AnyActorLogic, AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { idOf, machineOf } from '../../../../actors/durable/protocol.js';
import { ADDRESS, addressOf } from '../record/address.js';
import { isPlain } from '../record/constants.js';

/** The name of a part is `active`, `entry`, `exit`, or `ON` and an event descriptor. */
export type Part = readonly [name: string, digest: readonly [structure: string, code: string]];
export const ON = 'on ';

/** The fields of XState's built-in actions and guards that hold their arguments. */
const ARGUMENTS = [
  'type',
  'assignment',
  'collect',
  'event',
  'to',
  'id',
  'delay',
  'sendId',
  'src',
  'systemId',
  'actorRef',
  'stateValue',
];
/** Data below this depth is not compared, which also ends cycles. */
const DEPTH_MAX = 4;
/** A larger number is probably the time at which the process loaded its machine. */
const STABLE_NUMBER_MAX = 1e12;
const DIGEST_CHARS = 8;

export function partsOfReducer({ config }: AnyActorLogic): readonly Part[] {
  return [['active', digestOfPart(describeValue(config))]];
}

export function partsOfState(node: AnyStateNode): readonly Part[] {
  const { machine, parent, config } = node;
  const { delays } = machine.implementations;
  const active = digestOfPart([
    node.type,
    node.type === 'parallel' && Object.keys(node.states),
    node.after.map(({ eventType }) => eventType),
    node.invoke.map((it) => [it.id, String(it.src), it.systemId, describeFields(it.input)]),
    describeTransitions(node.always ?? []),
  ]);
  const initial = node.type === 'compound' ? [node.initial] : [];
  const history = Object.values(node.states).filter(({ type }) => type === 'history');
  const entry = digestOfPart([
    describeActions(machine, node.entry),
    describeTransitions(initial as AnyTransitionDefinition[]),
    node.after.map(({ delay }) => typeof delay === 'string' && describeValue(delays[delay])),
    parent === undefined ? describeFields(machine.config.context) : describeValue(config.output),
  ]);
  const exit = digestOfPart([
    describeActions(machine, node.exit),
    history.map(({ key }) => key),
    parent === undefined && describeValue(config.output),
  ]);
  const events = [...node.transitions].map(([descriptor, transitions]) => {
    return [ON + descriptor, digestOfPart(describeTransitions(transitions))] as const;
  });
  return [['active', active], ['entry', entry], ['exit', exit], ...sorted(events)];
}

function digestOfPart(structure: unknown): Part[1] {
  return [hashOf(JSON.stringify([structure])).slice(0, DIGEST_CHARS), ''];
}

function describeTransitions(transitions: readonly AnyTransitionDefinition[]): unknown {
  return transitions.map(({ source: { machine }, target, guard, actions, reenter }) => [
    target?.map((it) => [it.path.join('.'), it.history, it.config.target]),
    describeGuard(machine, guard),
    describeActions(machine, actions),
    Boolean(reenter),
  ]);
}

function describeGuard(machine: AnyStateMachine, guard: unknown, depth = 0): unknown {
  if (guard === undefined || depth > DEPTH_MAX) return undefined;
  const inner = (it: unknown): unknown => describeGuard(machine, it, depth + 1);
  const { type = guard, params, guards, check } = Object(guard);
  if (typeof type === 'string') {
    return [type, describeValue(params), inner(machine.implementations.guards[type])];
  }
  if (check === undefined) return describeValue(guard);
  // XState does not name `and`, `or` and `not`. Only the check of `and` calls `every`.
  return [String(check).includes('.every('), guards?.map(inner), describeArguments(guard)];
}

function describeActions(
  machine: AnyStateMachine,
  actions: readonly unknown[],
  depth = 0,
): unknown {
  return actions.flatMap((action) => {
    const { type: name = action, params } = typeof action === 'function' ? {} : Object(action);
    const isNamed = typeof name === 'string';
    const resolved = Object(isNamed ? machine.implementations.actions[name] : action);
    if (resolved.type === 'xstate.log') return [];
    const isBuiltIn = 'resolve' in resolved;
    const builtIn = isBuiltIn && [
      describeArguments(resolved),
      describeUsed(machine, resolved, depth),
    ];
    return [[isNamed && name, describeValue(params), builtIn]];
  });
}

/** Describes the implementations that a built-in action names, as in `enqueue('pay')`. */
function describeUsed(machine: AnyStateMachine, builtIn: unknown, depth: number): unknown {
  if (depth > DEPTH_MAX) return undefined;
  const { actions, guards, delays } = machine.implementations;
  const { collect = '', delay } = Object(builtIn);
  const source = String(collect);
  const usedIn = (all: object): string[] => {
    const isUsed = (name: string): boolean =>
      name === delay || [...'\'"`'].some((quote) => source.includes(quote + name + quote));
    return Object.keys(all).filter(isUsed).sort();
  };
  return [
    describeActions(machine, usedIn(actions), depth + 1),
    usedIn(guards).map((name) => describeGuard(machine, name)),
    usedIn(delays).map((name) => describeValue(delays[name])),
  ];
}

function describeArguments(builtIn: unknown): unknown {
  const { input } = Object(builtIn);
  const values = ARGUMENTS.map((name) => describeValue(Object(builtIn)[name]));
  return input === undefined ? values : [...values, describeFields(input)];
}

/** Describes a function, or only the names of an object's fields. */
function describeFields(value: unknown): unknown {
  return typeof value === 'object' ? Object.keys(value ?? {}).sort() : describeValue(value);
}

function describeValue(value: unknown, depth = 0): unknown {
  if (typeof value === 'function') return 'function';
  // Text with digits may be a host's name, an address or a random id.
  if (typeof value === 'string') return /\d/.test(value) ? 'string' : [value];
  if (typeof value === 'number') return Math.abs(value) < STABLE_NUMBER_MAX ? value : 'number';
  if (typeof value === 'boolean' || value === null) return value;
  const isData = typeof value === 'object' && (Array.isArray(value) || isPlain(value));
  if (!isData || depth === DEPTH_MAX) return typeof value;
  // Actor logic and references consist of the functions of a library.
  if ('getInitialSnapshot' in value) return 'logic';
  if (ADDRESS in value) {
    const key = addressOf(value)?.key ?? '';
    return [machineOf(key), describeValue(idOf(key))];
  }
  return sorted(Object.entries(value)).map(([key, it]) => {
    return [key, key === 'type' && typeof it === 'string' ? it : describeValue(it, depth + 1)];
  });
}

/** The order of fields in the source does not matter. */
export function sorted<T>(entries: Iterable<readonly [string, T]>): (readonly [string, T])[] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : Number(a > b)));
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url');
}
