/** Makes a machine's configuration valid where it has stand-ins instead of names or states. */
import { and, not, or, stateIn } from 'xstate';
import { isStandIn, STAND_IN_TEXT } from './stand-in.js';

// biome-ignore lint/suspicious/noExplicitAny: the configuration has not been checked yet
type Config = Record<string, any>;

const TRANSITION_KEYS = ['always', 'onDone', 'onError', 'onSnapshot'];
/** These fields hold the user's data, in which a stand-in can stay. */
const DATA_KEYS = /^(context|input|output|meta|params|types|schemas)$/;

/** XState's guard creators. They turn a stand-in into a named guard, which gets a checkbox. */
export const GUARD_CREATORS: object = {
  and: (guards: never[]) => and([guards].flat().map(named)),
  or: (guards: never[]) => or([guards].flat().map(named)),
  not: (guard: never) => not(named(guard)),
  stateIn: (state: string) => (isStandIn(state) ? `in ${state}` : stateIn(state)),
};

export class ConfigRepair {
  readonly config: Config;
  /** The stand-ins that name or hide a state or an event. With any, the chart is incomplete. */
  readonly unknown = new Set<string>();
  readonly #ids = new Map<string, Config>();
  readonly #targets: { target: string; state: Config; parent: Config | undefined }[] = [];
  #hasUnknownStates = false;

  constructor(given: Config) {
    this.config = this.#state(given, undefined);
    // A target or an initial state may be one of the states that a stand-in hides.
    for (const { target, state, parent } of this.#targets) {
      if (!this.#isUnknown(target) && !this.#hasUnknownStates) continue;
      const [first = '', ...keys] = target.split('.');
      const id = first.slice(1);
      let start = state;
      if (first.startsWith('#')) {
        start = this.#ids.get(id) ?? Object.assign(childOf(this.config, id), { id });
      } else if (first !== '') start = childOf(parent ?? state, first);
      keys.reduce(childOf, start);
    }
  }

  #isUnknown(name: unknown): boolean {
    const text = STAND_IN_TEXT.exec(String(name))?.[0];
    if (text !== undefined) this.unknown.add(text);
    return text !== undefined;
  }

  #state(given: Config, parent: Config | undefined): Config {
    const state = withNames(given);
    const { id, states, on, after, invoke, target } = given;
    if (isStandIn(state['initial']?.target)) state['initial'] = String(state['initial'].target);
    const { initial } = state;
    const hidden = Object.keys(state).filter((it) => this.#isUnknown(it));
    const keys = isStandIn(given) ? [] : Object.keys(states ?? {});
    if (hidden.length + keys.filter((it) => this.#isUnknown(it)).length > 0) {
      this.#hasUnknownStates = true;
    }
    if (isStandIn(given)) return {};
    if (id !== undefined) this.#ids.set(String(id), state);
    if (isStandIn(given['type']) && this.#isUnknown(given['type'])) delete state['type'];
    // Only a history state has a target.
    if (target) this.#targets.push({ target: String(target), state, parent });
    const transitions = (list: unknown) => this.#transitions(list, state, parent);
    const withTransitions = (copy: Config): Config => {
      for (const key of TRANSITION_KEYS) if (copy[key]) copy[key] = transitions(copy[key]);
      return copy;
    };
    for (const event of Object.keys(on ?? {})) this.#isUnknown(event);
    if (on) state['on'] = mapValues(on, transitions);
    if (after) {
      // Arithmetic on a stand-in gives NaN.
      const { NaN: unknown, ...known } = after;
      state['after'] = mapValues(unknown ? { ...known, '‹delay›': unknown } : known, transitions);
    }
    if (states) state['states'] = mapValues(states, (it) => this.#state(it, state));
    if (invoke) {
      state['invoke'] = [invoke].flat().map((it) => {
        const src = Object.keys(it).find((key) => this.#isUnknown(key));
        return withTransitions({ src, ...withNames(it) });
      });
    }
    if (typeof state['initial'] === 'string' && !keys.includes(state['initial'])) {
      if (this.#isUnknown(initial) && keys.length > 0) state['initial'] = keys[0];
      else this.#targets.push({ target: `.${initial}`, state, parent });
    }
    if (hidden.length > 0) state['initial'] ??= keys[0];
    return withTransitions(state);
  }

  #transitions(list: unknown, state: Config, parent: Config | undefined): unknown[] {
    return [list].flat().map((given) => {
      const isTarget = typeof given === 'string' || isStandIn(given);
      const transition = withNames(isTarget ? { target: given } : Object(given));
      if (transition['cond']) throw new Error("'cond' is from XState 4; migrate to XState 5");
      for (const key of Object.keys(transition)) this.#isUnknown(key);
      if (transition['target'] === undefined) return transition;
      const targets = [transition['target']].flat().map((it) => {
        // The root has no siblings, so its unknown target must be a child.
        return parent === undefined && String(it).startsWith('‹') ? `.${it}` : it;
      });
      for (const target of targets) this.#targets.push({ target: String(target), state, parent });
      return { ...transition, target: targets.length === 1 ? targets[0] : targets };
    });
  }
}

/** Returns a copy in which the text of each stand-in names a target, guard, action or actor. */
function withNames(config: Config): Config {
  return mapValues(config, (value, key) => {
    if (DATA_KEYS.test(key)) return value;
    return Array.isArray(value) ? value.map(named) : named(value);
  });
}

function named<T>(value: T): T | string {
  return isStandIn(value) ? String(value) : value;
}

function childOf(state: Config, key: string): Config {
  state['initial'] ??= key;
  state['states'] ??= {};
  state['states'][key] ??= {};
  return state['states'][key];
}

function mapValues(table: Config, map: (value: Config, key: string) => unknown): Config {
  return Object.fromEntries(Object.entries(table).map(([key, it]) => [key, map(it, key)]));
}
