/** Lists the parts of a machine that an export format cannot hold. */

import {
  type Call,
  type ChartModel,
  type Condition,
  callsOf,
  conditionOf,
  type StateModel,
  statesOf,
  type TransitionModel,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { endlessTransitions } from './eventless.js';

/** `config` is the object that `toConfig` returns. */
export type ExportFormat = 'config' | 'json' | 'scxml' | 'mermaid' | 'dot';

/**
 * Returns one sentence for each kind of thing in a machine that a format cannot hold. The exporters
 * write the same sentences into their output as comments.
 *
 * @example
 * for (const note of exportNotes(model, 'scxml')) console.warn(note);
 */
export function exportNotes({ root }: ChartModel, format: ExportFormat): string[] {
  const note = noteFor(root);
  if (format === 'mermaid' || format === 'dot') {
    const name = format === 'dot' ? 'DOT' : 'Mermaid';
    return [
      ...note(
        `${name} has no history states, so a labelled state stands for each`,
        ({ type }) => type === 'history',
      ),
      ...note(
        `${name} cannot show that a transition re-enters its state`,
        anyTransition(({ reenter }) => reenter),
      ),
      ...note(
        `${name} has no arrow with several targets, so each target has its own arrow`,
        anyTransition(({ targets }) => targets !== undefined),
      ),
    ];
  }
  const name = format === 'scxml' ? 'SCXML' : 'The export';
  const code = [
    ...note(
      `${name} cannot hold inline actions, guards or actors and has only their names; ` +
        'name them in setup()',
      (state) => callsIn(state).some(({ isInline }) => isInline),
    ),
    ...note(
      `${name} omits context, input, output and parameters that are not plain data`,
      (state) => callsIn(state).some(({ hasComputedParams }) => hasComputedParams),
    ),
  ];
  if (format === 'config') return code;
  if (format === 'json') {
    const composed = note(
      'JSON cannot hold and(), or(), not() or stateIn(), so each is a guard of that name with ' +
        'its operands in params; toConfig() keeps them executable',
      anyTransition(({ condition }) => condition !== undefined && condition.type !== 'call'),
    );
    return [...code, ...composed];
  }
  return [...code, ...scxmlNotes(root)];
}

function scxmlNotes(root: StateModel): string[] {
  const note = noteFor(root);
  const endless = endlessTransitions(root);
  const events = statesOf(root).flatMap((it) => it.transitions.map(({ event = '' }) => event));
  const prefixes = new Set<string | undefined>(
    events.flatMap((it) => [...it.matchAll(/\./g)].map(({ index }) => it.slice(0, index))),
  );
  return [
    ...note(
      'SCXML cannot run XState actors, so each <invoke> only names its actor',
      ({ invocations }) => invocations !== undefined,
    ),
    ...note(
      'SCXML cannot hold a computed delay, so a variable in the data model stands for it',
      anyTransition(({ trigger: it }) => {
        return it?.type === 'after' && typeof it.delay === 'string' && it.millis === undefined;
      }),
    ),
    ...note(
      'An SCXML event name also matches longer names, as "a" matches "a.b"',
      anyTransition(({ event }) => prefixes.has(event)),
    ),
    ...note(
      'SCXML event names have no spaces, so underscores replace them',
      anyTransition(({ event = '', trigger }) => trigger === undefined && /\s/.test(event)),
    ),
    ...note(
      'SCXML always re-enters a state that targets itself, even without reenter',
      anyTransition((it, { path }) => it.target === path && !it.reenter),
    ),
    ...note(
      'SCXML always re-enters a parallel state that targets its own descendant',
      anyTransition(({ target, reenter }, { path, type }) => {
        return type === 'parallel' && target !== undefined && isInside(target, path) && !reenter;
      }),
    ),
    ...note(
      'A loop of eventless transitions would never end in SCXML, so it has cond="false"',
      anyTransition((it) => endless.has(it)),
    ),
  ];
}

type StateTest = (state: StateModel) => boolean;

/** Returns a function that makes a note if any state passes a test. The note names those states. */
function noteFor(root: StateModel): (text: string, has: StateTest) => string[] {
  return (text, has) => {
    const where = statesOf(root)
      .filter(has)
      .map(({ path, key }) => path || key);
    return where.length === 0 ? [] : [`${text} (in ${where.join(', ')}).`];
  };
}

function anyTransition(has: (it: TransitionModel, state: StateModel) => boolean): StateTest {
  return (state) => state.transitions.some((it) => has(it, state));
}

/** Returns the named guards in a condition. */
export function guardsIn(condition: Condition | undefined): Call[] {
  if (condition === undefined || condition.type === 'in') return [];
  return condition.type === 'call' ? [condition] : condition.operands.flatMap(guardsIn);
}

function callsIn(state: StateModel): Call[] {
  const { entryCalls = [], exitCalls = [], initialCalls = [], invocations = [] } = state;
  return [
    ...[...entryCalls, ...exitCalls, ...initialCalls, ...invocations],
    ...[state.context ?? [], state.output ?? []].flat(),
    ...state.transitions.flatMap((it) => {
      return [...callsOf(it.actions, it.calls), ...guardsIn(conditionOf(it))];
    }),
  ];
}
