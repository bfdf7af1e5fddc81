/**
 * Describes a definition in the format of cluster version 4, with a hash for each part of each
 * state. A shard may have stored a deploy under the id of this description. `shape.ts` also
 * computes the current shape and its id from this description, so the results must never change.
 */
import { createHash } from 'node:crypto';
import type { AnyActorLogic, AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { idOf, machineOf } from '../../../../actors/durable/protocol.js';
import { isMachine, kindOf, nodesOf } from '../../../runtime/xstate/internals.js';
import { ADDRESS, addressOf } from '../record/address.js';
import { isPlain } from '../record/constants.js';
import { essenceOfSource } from './source-digest.js';

/** The hash of a part of a state, and the hash of the source text of that part's functions. */
type PartDigest = readonly [structure: string, code: string];
/** The name of a part is `ACTIVE`, `ENTRY`, `EXIT`, or `ON` and an event descriptor. */
export type Part = readonly [name: string, PartDigest];
type EarlierState = readonly [path: string, parts: readonly Part[]];
type EarlierLogic = readonly [name: string, version: string | null, readonly EarlierState[]];

const ACTIVE = 'active';
const ENTRY = 'entry';
const EXIT = 'exit';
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
const NO_STATES: readonly EarlierState[] = [];

/** `id` may depend on the source text of functions. `logics` has no hashes of source text. */
export function earlierShapeOf(names: ReadonlyMap<AnyActorLogic, string>): {
  readonly id: string;
  readonly logics: readonly EarlierLogic[];
} {
  const encoder = new ShapeEncoder('with code');
  const withCode = encoder.encode(names);
  const logics = new ShapeEncoder('without code').encode(names);
  const encoded = encoder.isRewritten ? [false, logics] : [true, withCode];
  return { id: hashOf(JSON.stringify(encoded)), logics };
}

class ShapeEncoder {
  /** Whether a function could not be reduced to its essence. */
  isRewritten = false;
  readonly #hasCode: boolean;
  /** The functions of the part that is being described. */
  readonly #code: string[] = [];

  constructor(mode: 'with code' | 'without code') {
    this.#hasCode = mode === 'with code';
  }

  encode(names: ReadonlyMap<AnyActorLogic, string>): readonly EarlierLogic[] {
    return [...names].map(([logic, name]) => {
      if (!isMachine(logic)) return [name, null, this.#reducer(logic)] as const;
      const states = [...nodesOf(logic).values()].map((it) => {
        return [it.path.join('.'), this.#state(it)] as const;
      });
      return [name, logic.version ?? null, sorted(states)] as const;
    });
  }

  #reducer(logic: AnyActorLogic): readonly EarlierState[] {
    if (kindOf(logic) === 'job') return NO_STATES;
    return [['', [[ACTIVE, this.#part(this.#value(logic.config))]]]];
  }

  #state(node: AnyStateNode): EarlierState[1] {
    const { machine, parent, config } = node;
    const { delays } = machine.implementations;
    const active = this.#part([
      node.type,
      node.type === 'parallel' && Object.keys(node.states),
      node.after.map(({ eventType }) => eventType),
      node.invoke.map((it) => [it.id, String(it.src), it.systemId, this.#fields(it.input)]),
      this.#transitions(node.always ?? []),
    ]);
    const initial = node.type === 'compound' ? [node.initial] : [];
    const history = Object.values(node.states).filter(({ type }) => type === 'history');
    const entry = this.#part([
      this.#actions(machine, node.entry),
      this.#transitions(initial as AnyTransitionDefinition[]),
      node.after.map(({ delay }) => typeof delay === 'string' && this.#value(delays[delay])),
      parent === undefined ? this.#fields(machine.config.context) : this.#value(config.output),
    ]);
    const exit = this.#part([
      this.#actions(machine, node.exit),
      history.map(({ key }) => key),
      parent === undefined && this.#value(config.output),
    ]);
    const events = [...node.transitions].map(([descriptor, transitions]) => {
      return [ON + descriptor, this.#part(this.#transitions(transitions))] as const;
    });
    return [[ACTIVE, active], [ENTRY, entry], [EXIT, exit], ...sorted(events)];
  }

  #part(structure: unknown): PartDigest {
    const digestOf = (it: unknown): string => hashOf(JSON.stringify(it)).slice(0, DIGEST_CHARS);
    const code = this.#code.splice(0);
    return [digestOf([structure]), this.#hasCode && code.length > 0 ? digestOf(code) : ''];
  }

  #transitions(transitions: readonly AnyTransitionDefinition[]): unknown {
    return transitions.map(({ source: { machine }, target, guard, actions, reenter }) => [
      target?.map((it) => [it.path.join('.'), it.history, it.config.target]),
      this.#guard(machine, guard),
      this.#actions(machine, actions),
      Boolean(reenter),
    ]);
  }

  #guard(machine: AnyStateMachine, guard: unknown, depth = 0): unknown {
    if (guard === undefined || depth > DEPTH_MAX) return undefined;
    const inner = (it: unknown): unknown => this.#guard(machine, it, depth + 1);
    const { type = guard, params, guards, check } = Object(guard);
    if (typeof type === 'string') {
      return [type, this.#value(params), inner(machine.implementations.guards[type])];
    }
    if (check === undefined) return this.#value(guard);
    // XState does not name `and`, `or` and `not`. Only the check of `and` calls `every`.
    return [String(check).includes('.every('), guards?.map(inner), this.#arguments(guard)];
  }

  #actions(machine: AnyStateMachine, actions: readonly unknown[], depth = 0): unknown {
    return actions.flatMap((action) => {
      const { type: name = action, params } = typeof action === 'function' ? {} : Object(action);
      const isNamed = typeof name === 'string';
      const resolved = Object(isNamed ? machine.implementations.actions[name] : action);
      if (resolved.type === 'xstate.log') return [];
      const isBuiltIn = 'resolve' in resolved;
      const builtIn = isBuiltIn && [
        this.#arguments(resolved),
        this.#used(machine, resolved, depth),
      ];
      return [[isNamed && name, this.#value(params), builtIn]];
    });
  }

  /** Describes the implementations that a built-in action names, as in `enqueue('pay')`. */
  #used(machine: AnyStateMachine, builtIn: unknown, depth: number): unknown {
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
      this.#actions(machine, usedIn(actions), depth + 1),
      usedIn(guards).map((name) => this.#guard(machine, name)),
      usedIn(delays).map((name) => this.#value(delays[name])),
    ];
  }

  #arguments(builtIn: unknown): unknown {
    const { input } = Object(builtIn);
    const values = ARGUMENTS.map((name) => this.#value(Object(builtIn)[name]));
    return input === undefined ? values : [...values, this.#fields(input)];
  }

  /** Describes a function, or only the names of an object's fields. */
  #fields(value: unknown): unknown {
    return typeof value === 'object' ? Object.keys(value ?? {}).sort() : this.#value(value);
  }

  #value(value: unknown, depth = 0): unknown {
    if (typeof value === 'function') {
      const essence = essenceOfSource(Function.prototype.toString.call(value));
      if (essence === undefined) this.isRewritten = true;
      else this.#code.push(essence);
      return 'function';
    }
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
      return [machineOf(key), this.#value(idOf(key))];
    }
    return sorted(Object.entries(value)).map(([key, it]) => {
      return [key, key === 'type' && typeof it === 'string' ? it : this.#value(it, depth + 1)];
    });
  }
}

/** The order of fields in the source does not matter. */
export function sorted<T>(entries: Iterable<readonly [string, T]>): (readonly [string, T])[] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : Number(a > b)));
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url');
}
