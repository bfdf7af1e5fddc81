/** Collects the source of a tagged machine, as the `ChartCode` of `viz/model/chart-code.ts`. */
import { excerptOf, tagOf } from './source-tags.mjs';

/** Returns the tags of a property, and of the functions that it names. */
function definitionOf(object, name) {
  const tag = tagOf(object, name);
  return [tag, ...(tag?.uses() ?? []).map((it) => tagOf(it))];
}

/** Returns the tags of the guards or actions that `setup()` defines, also inside `and` or `not`. */
function named(calls, implementations) {
  return [calls ?? []].flat().flatMap((call) => {
    if (call.guards !== undefined) return named(call.guards, implementations);
    return definitionOf(implementations, call.type ?? call);
  });
}

/** Returns a state's tag, cut off where its children start. They have excerpts of their own. */
function withoutChildren(config) {
  const own = tagOf(config);
  const children = tagOf(config, 'states');
  const endsWithChildren = own && children?.file === own.file && children.last === own.last - 1;
  return endsWithChildren ? { ...own, last: Math.max(own.first, children.first - 1) } : own;
}

/** `model` is the chart model of `machine`. */
export function chartCode(machine, model) {
  const { guards, actions } = machine.implementations;
  const indexes = new Map();
  const listOf = (tags) => {
    const texts = new Set(tags.filter(Boolean).map((tag) => JSON.stringify(excerptOf(tag))));
    for (const text of texts) if (!indexes.has(text)) indexes.set(text, indexes.size);
    return [...texts].map((text) => indexes.get(text));
  };
  const states = {};
  const visit = (node, state) => {
    const { config } = node;
    const own = withoutChildren(config);
    const callsIn = (key) => listOf([...definitionOf(config, key), ...named(config[key], actions)]);
    // The model lists the transitions in the same order.
    const transitions = [...(node.always ?? []), ...[...node.transitions.values()].flat()];
    states[state.path] = {
      definition: listOf([own, ...named(config.entry, actions), ...named(config.exit, actions)]),
      entry: callsIn('entry'),
      exit: callsIn('exit'),
      transitions: transitions.map((it) => {
        // A transition that is only a string has no tag of its own.
        const place = tagOf(it) ?? tagOf(config.on, it.eventType) ?? own;
        const inline = ['guard', 'actions'].flatMap((key) => definitionOf(it, key).slice(1));
        return listOf([
          place,
          ...named(it.guard, guards),
          ...named(it.actions, actions),
          ...inline,
        ]);
      }),
    };
    for (const child of state.states) visit(node.states[child.key], child);
  };
  visit(machine.root, model.root);
  return { excerpts: [...indexes.keys()].map((text) => JSON.parse(text)), states };
}
