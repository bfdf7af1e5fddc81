/**
 * Exports a chart as a configuration for XState's `createMachine()` and the Stately tools. It
 * includes descriptions, tags and metadata, and refers to actions and guards by name.
 */
import type { ChartModel, StateModel, TransitionModel } from './model.js';

type Json = Readonly<Record<string, unknown>>;

/**
 * Returns `toConfig(model)` as JSON, indented by two spaces and ending with a newline.
 *
 * @example
 * writeFileSync('raft.json', toJson(model));
 */
export function toJson(model: ChartModel): string {
  return `${JSON.stringify(toConfig(model), null, 2)}\n`;
}

/**
 * Returns an XState configuration with the chart's states and transitions. Actions and guards
 * appear by name only, without implementations.
 *
 * @example
 * const config = toConfig(model);
 * console.log(config['id'] === model.name); // true
 */
export function toConfig({ name, root }: ChartModel): Json {
  return { id: name, ...stateConfig(root, name) };
}

function stateConfig(state: StateModel, name: string): Json {
  const { description, source, timers, tags, entry, exit, initial, states, transitions } = state;
  const meta = { ...(source !== '' && { source }), ...(hasKeys(timers) && { timers }) };
  const always = transitions.filter(({ event }) => event === undefined);
  const on: Record<string, Json[]> = {};
  for (const transition of transitions) {
    const { event } = transition;
    if (event === undefined) continue;
    on[event] ??= [];
    on[event].push(transitionConfig(transition, name));
  }
  const isPlain = state.type === 'atomic' || state.type === 'compound';
  return {
    ...(!isPlain && { type: state.type }),
    ...(description !== '' && { description }),
    ...(hasKeys(meta) && { meta }),
    ...(tags.length > 0 && { tags }),
    ...(entry.length > 0 && { entry: entry.map((type) => ({ type })) }),
    ...(exit.length > 0 && { exit: exit.map((type) => ({ type })) }),
    ...(initial !== undefined && { initial }),
    ...(always.length > 0 && { always: always.map((it) => transitionConfig(it, name)) }),
    ...(hasKeys(on) && { on }),
    ...(states.length > 0 && {
      states: Object.fromEntries(states.map((child) => [child.key, stateConfig(child, name)])),
    }),
  };
}

function transitionConfig(
  { guard, actions, target, reenter }: TransitionModel,
  name: string,
): Json {
  return {
    ...(guard !== undefined && { guard: { type: guard } }),
    ...(target !== undefined && { target: target === '' ? `#${name}` : `#${name}.${target}` }),
    ...(reenter && { reenter }),
    ...(actions.length > 0 && { actions: actions.map((type) => ({ type })) }),
  };
}

function hasKeys(object: object): boolean {
  return Object.keys(object).length > 0;
}
