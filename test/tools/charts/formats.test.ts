import { test } from 'tap';
import { createMachine } from 'xstate';
import { toMachine } from 'xstate-4/lib/scxml.js';
import { CHARTS } from '../../../machines/charts.js';
import {
  type ChartModel,
  chartModel,
  type StateModel,
  scxmlIds,
  statesOf,
  type TransitionModel,
  toConfig,
  toDot,
  toJson,
  toMermaid,
  toScxml,
} from '../../../src/tools/charts/index.js';

const MODELS = CHARTS.map((chart) => chartModel(chart));

for (const model of MODELS) {
  test(`charts: ${model.name} as JSON makes a machine with the same chart`, async (t) => {
    const config = JSON.parse(toJson(model));
    t.same(config, toConfig(model));
    const machine = createMachine(config);
    // A computed context or output is code, which the export reports instead of holding.
    const dataOf = ({ root: { context, output, ...rest } }: ChartModel) => {
      return { ...rest, context: context?.params, output: output?.params };
    };
    t.same(dataOf(chartModel({ name: model.name, machine, ignored: {} })), dataOf(model));
  });

  test(`charts: ${model.name} as SCXML is understood by another reader`, async (t) => {
    const read = toMachine(toScxml(model), { delimiter: '$' });
    t.same([...read.stateIds].slice(1).sort(), scxmlIds(model).sort());
    const expected = statesOf(model.root).flatMap((state) => state.transitions.map(plain(state)));
    const found = transitionsOf(read as unknown as ReadNode, model.name);
    t.same(found.sort(), expected.map((it) => JSON.stringify(it)).sort());
  });

  test(`charts: ${model.name} as Mermaid and DOT names every state and transition`, async (t) => {
    const texts = { mermaid: toMermaid(model), dot: toDot(model) };
    for (const [format, text] of Object.entries(texts)) {
      t.equal(count(text, '{'), count(text, '}'), `${format}: braces are balanced`);
      for (const state of statesOf(model.root).slice(1)) {
        t.match(text, state.key, `${format}: ${state.path}`);
        for (const { event, guard, actions } of state.transitions) {
          for (const word of [event, guard, ...actions]) {
            if (word !== undefined) t.match(text, word, `${format}: ${state.path}: ${word}`);
          }
        }
      }
    }
    t.equal(count(texts.mermaid, ' --> '), arrowsOf(model), 'one arrow for each transition');
  });
}

test('charts: a machine with unnamed guards can be drawn', async (t) => {
  const machine = createMachine({
    id: 'odd',
    initial: 'a',
    states: { a: { on: { GO: { target: 'b', guard: () => true } } }, b: { type: 'final' } },
  });
  const model = chartModel({ name: 'odd', machine, ignored: {} });
  t.match(toMermaid(model), 'GO [true]');
});

/** How many transitions lead somewhere, with one for each beginning and each end. */
function arrowsOf({ root }: ChartModel): number {
  return statesOf(root).reduce((sum, { type, initial, transitions }) => {
    const arrows = transitions.filter(({ target }) => target !== undefined).length;
    return sum + arrows + (initial === undefined ? 0 : 1) + (type === 'final' ? 1 : 0);
  }, 0);
}

function count(text: string, what: string): number {
  return text.split(what).length - 1;
}

const plain =
  (state: StateModel) =>
  ({ event, guard, target, actions }: TransitionModel) => ({
    from: state.path,
    event: event ?? '',
    guard: guard ?? '',
    target: target ?? '',
    actions,
  });

/** The transitions that the parser found, as one line of JSON each. */
function transitionsOf(node: ReadNode, root: string): string[] {
  const own = node.transitions.map(({ eventType, cond, target, actions }) => ({
    from: node.id === '(machine)' || node.id === root ? '' : node.id,
    event: eventType ?? '',
    guard: cond === undefined ? '' : guardOf(cond.predicate),
    target: target?.[0]?.id ?? '',
    actions: actions.map((action) => action['label']),
  }));
  const below = Object.values(node.states).flatMap((child) => transitionsOf(child, root));
  return [...own.map((it) => JSON.stringify(it)), ...below];
}

/** A condition calls a function of the guard's name, which is not there. */
function guardOf(predicate: (...args: never[]) => unknown): string {
  try {
    predicate(...([{}, { name: '', data: {} }, {}] as never[]));
    return '';
  } catch (error) {
    return /^(\w+) is not defined/.exec((error as Error).message)?.[1] ?? String(error);
  }
}

interface ReadNode {
  readonly id: string;
  readonly states: Readonly<Record<string, ReadNode>>;
  readonly transitions: readonly {
    readonly eventType: string | null;
    readonly cond?: { readonly predicate: (...args: never[]) => unknown };
    readonly target?: readonly { readonly id: string }[];
    readonly actions: readonly Readonly<Record<string, unknown>>[];
  }[];
}
