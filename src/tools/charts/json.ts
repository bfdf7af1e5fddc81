/**
 * Exports a chart as a configuration for XState's `createMachine()` and the Stately tools. It
 * includes descriptions, tags and metadata, and refers to actions, guards and actors by name.
 */
import { and, not, or, stateIn } from 'xstate';
import {
  type Call,
  type ChartModel,
  type Condition,
  callsOf,
  conditionOf,
  type StateModel,
  type TransitionModel,
  type Trigger,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { pathOf } from '../../runtime/chart-model/paths.js';
import { exportNotes } from './notes.js';

type Json = Readonly<Record<string, unknown>>;

/**
 * Returns the configuration as JSON, indented by two spaces and ending with a newline. The field
 * `$comment` lists anything that JSON cannot hold.
 *
 * @example
 * writeFileSync('raft.json', toJson(model));
 */
export function toJson(model: ChartModel): string {
  return `${JSON.stringify(new Configuration(model, 'json').build(), null, 2)}\n`;
}

/**
 * Returns an XState configuration with the chart's states and transitions. Actions, guards, actors
 * and delays appear by name only. Provide their implementations to run the machine.
 *
 * @example
 * const config = toConfig(model);
 * console.log(config['id'] === model.name); // true
 */
export function toConfig(model: ChartModel): Json {
  return new Configuration(model, 'config').build();
}

class Configuration {
  readonly #model: ChartModel;
  readonly #format: 'json' | 'config';

  constructor(model: ChartModel, format: 'json' | 'config') {
    this.#model = model;
    this.#format = format;
  }

  build(): Json {
    const { name, root } = this.#model;
    const notes = exportNotes(this.#model, this.#format);
    return present({ id: name, $comment: notes.join(' '), ...this.#state(root) });
  }

  #state(state: StateModel): Json {
    const { type, description, source, timers, initial, initialCalls, history } = state;
    const triggered = (is: (trigger: Trigger) => boolean): Json[] =>
      state.transitions
        .filter(({ trigger }) => trigger !== undefined && is(trigger))
        .map((it) => this.#transition(it));
    const invoke = (state.invocations ?? []).map(({ name, id, systemId, params }, at) => {
      const [onDone, onError, onSnapshot] = ['done', 'error', 'snapshot'].map((outcome) => {
        return triggered((it) => it.type === outcome && 'invocation' in it && it.invocation === at);
      });
      const input = params === undefined ? {} : { input: params };
      return { ...present({ src: name, id, systemId, onDone, onError, onSnapshot }), ...input };
    });
    const always = state.transitions.filter(({ event }) => event === undefined);
    const meta = { ...present({ source, timers }), ...state.meta };
    return {
      ...present({
        id: state.id,
        type: type === 'atomic' || type === 'compound' ? undefined : type,
        history: history && (history.isDeep ? 'deep' : 'shallow'),
        target: this.#targets(history?.targets ?? []),
        description,
        meta,
        tags: state.tags,
        entry: callsOf(state.entry, state.entryCalls).map(reference),
        exit: callsOf(state.exit, state.exitCalls).map(reference),
        invoke,
        initial: initialCalls ? { target: initial, actions: initialCalls.map(reference) } : initial,
        always: always.map((it) => this.#transition(it)),
        on: this.#grouped(state, ({ event, trigger }) => (trigger ? undefined : event)),
        after: this.#grouped(state, ({ trigger }) => {
          return trigger?.type === 'after' ? String(trigger.delay) : undefined;
        }),
        onDone: triggered((it) => it.type === 'stateDone'),
        states: Object.fromEntries(state.states.map((child) => [child.key, this.#state(child)])),
      }),
      ...(state.context?.params !== undefined && { context: state.context.params }),
      ...(state.output?.params !== undefined && { output: state.output.params }),
    };
  }

  #grouped({ transitions }: StateModel, keyOf: (it: TransitionModel) => string | undefined): Json {
    const groups = new Map<string, Json[]>();
    for (const transition of transitions) {
      const key = keyOf(transition);
      if (key !== undefined)
        groups.set(key, [...(groups.get(key) ?? []), this.#transition(transition)]);
    }
    return Object.fromEntries(groups);
  }

  #transition(transition: TransitionModel): Json {
    const { actions, calls, reenter, description, meta } = transition;
    const condition = conditionOf(transition);
    return present({
      guard: condition && this.#guard(condition),
      target: this.#targets(targetsOf(transition)),
      reenter: reenter || undefined,
      actions: callsOf(actions, calls).map(reference),
      description,
      meta,
    });
  }

  #guard(condition: Condition): unknown {
    if (condition.type === 'call') return reference(condition);
    const isJson = this.#format === 'json';
    if (condition.type === 'in') {
      const ids = condition.paths.map((path) => this.#idOf(path));
      if (isJson) return { type: 'stateIn', params: { states: ids } };
      return ids.length === 1 ? stateIn(ids[0] as string) : and(ids.map((id) => stateIn(id)) as []);
    }
    const guards = condition.operands.map((it) => this.#guard(it));
    if (isJson) return { type: condition.type, params: { guards } };
    if (condition.type === 'not') return not(guards[0] as never);
    return condition.type === 'and' ? and(guards as []) : or(guards as []);
  }

  #targets(paths: readonly string[]): string | string[] {
    const ids = paths.map((path) => this.#idOf(path));
    return ids.length === 1 ? (ids[0] as string) : ids;
  }

  #idOf(path: string): string {
    const root = `#${pathOf([this.#model.name])}`;
    return path === '' ? root : `${root}.${path}`;
  }
}

function reference({ name, params }: Call): Json {
  return params === undefined ? { type: name } : { type: name, params };
}

/** Removes the fields that are undefined or empty. */
function present(fields: Json): Json {
  const isEmpty = (value: unknown): boolean => {
    if (typeof value === 'object' && value !== null) return Object.keys(value).length === 0;
    return value === undefined || value === '';
  };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value)));
}
