/**
 * Extracts the chart model from an XState 5 machine. This file imports only types from XState and
 * never uses `instanceof`, because the machine may come from another copy of the package.
 */
import type { AnyStateMachine, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import type { Chart } from '../../../machines/chart.js';
import { transitionsOf } from '../xstate/transitions.js';
import { conditionText } from './labels.js';
import type {
  Call,
  ChartModel,
  Condition,
  Invocation,
  Meta,
  StateModel,
  TransitionModel,
  Trigger,
} from './model.js';
import { activePaths, isInside, pathOf } from './paths.js';
import { unsupportedVersionOf } from './xstate-version.js';

type Fields = Readonly<Record<string, unknown>>;

/** XState's id for a machine that declares none. */
export const ANONYMOUS_ID = '(machine)';
/** Deeper data is treated as code. The limit also ends the search in cyclic data. */
const DATA_DEPTH_MAX = 12;
const EXPRESSION_LENGTH_MAX = 48;
/** The comment of the plugin `IMPORT_NAMES`, followed by the compiler's name for an import. */
const RENAMED_IMPORT = /\/\*import:([\w$.]+)\*\/ ?(0, ?)?[\w$]+\.[\w$]+/g;

/**
 * Extracts the model of an XState 5 machine, or of one of Conclave's `CHARTS`. Throws a `TypeError`
 * for any other value.
 *
 * @example
 * import { chartModel, toMermaid } from 'conclave/charts';
 * import { CHARTS } from 'conclave/machines';
 *
 * for (const chart of CHARTS) console.log(toMermaid(chartModel(chart)));
 */
export function chartModel(
  chart: AnyStateMachine | Chart | Pick<Chart, 'name' | 'machine'>,
): ChartModel {
  const given: unknown = isMachine(chart) ? chart : (chart as Partial<Chart> | null)?.machine;
  const unsupported = unsupportedVersionOf(given);
  if (unsupported !== undefined) throw new TypeError(`cannot draw ${unsupported}`);
  if (!isMachine(given)) {
    throw new TypeError('cannot draw this value; pass the result of createMachine() from XState 5');
  }
  const id = given.id === ANONYMOUS_ID ? 'machine' : given.id;
  const name = isMachine(chart) ? id : chart.name;
  return { name, root: stateModel(given.root, name) };
}

export function isMachine(value: unknown): value is AnyStateMachine {
  const { root, getInitialSnapshot } = (value ?? {}) as Partial<AnyStateMachine>;
  return typeof getInitialSnapshot === 'function' && root?.transitions instanceof Map;
}

function stateModel(node: AnyStateNode, key: string): StateModel {
  const { config } = node;
  // `node.entry` and `node.exit` also hold the actions with which XState implements `after`.
  const [entry, exit] = [listOf(config.entry).map(callOf), listOf(config.exit).map(callOf)];
  const initialCalls = listOf((config.initial as Fields | undefined)?.['actions']).map(callOf);
  const invocations = node.invoke.map((_, at) => invocationOf(node, at));
  const isRoot = node.parent === undefined;
  return {
    path: pathOf(node.path),
    key,
    type: node.type,
    description: node.description ?? '',
    ...stateMeta(node.meta),
    tags: [...node.tags],
    entry: entry.map(({ name }) => name),
    exit: exit.map(({ name }) => name),
    initial: node.type === 'compound' ? node.initial.target[0]?.key : undefined,
    states: Object.values(node.states).map((child) => stateModel(child, child.key)),
    transitions: transitionsOf(node).map((it) => {
      return transitionModel(node, it, node.always?.includes(it) ? undefined : it.eventType);
    }),
    ...(!isRoot && config.id !== undefined && { id: config.id }),
    ...(entry.some(isDetailed) && { entryCalls: entry }),
    ...(exit.some(isDetailed) && { exitCalls: exit }),
    ...(initialCalls.length > 0 && { initialCalls }),
    ...(invocations.length > 0 && { invocations }),
    ...(node.type === 'history' && { history: historyOf(node) }),
    ...(config.output !== undefined && { output: { name: 'output', ...paramsOf(config.output) } }),
    ...(isRoot &&
      node.machine.config.context !== undefined && {
        context: { name: 'context', ...paramsOf(node.machine.config.context) },
      }),
  };
}

/** A user's `meta` can be any value, so `source` and `timers` are used only if they are text. */
function stateMeta(given: unknown): Pick<StateModel, 'source' | 'timers' | 'meta'> {
  const { source, timers, ...others } = dataFields(given);
  const isSource = typeof source === 'string';
  const isTimers = isRecord(timers) && Object.values(timers).every((it) => typeof it === 'string');
  const meta = dataFields({
    ...others,
    ...(!isSource && { source }),
    ...(!isTimers && { timers }),
  });
  return {
    source: isSource ? source : '',
    timers: isTimers ? (timers as StateModel['timers']) : {},
    ...(Object.keys(meta).length > 0 && { meta }),
  };
}

function historyOf(node: AnyStateNode): NonNullable<StateModel['history']> {
  const parent = pathOf(node.parent?.path ?? []);
  const targets = listOf(node.config.target).map((target) => {
    if (String(target).startsWith('#')) return pathById(node.machine, String(target));
    return parent === '' ? String(target) : `${parent}.${target}`;
  });
  return { isDeep: node.history === 'deep', targets };
}

function invocationOf(node: AnyStateNode, at: number): Invocation {
  const { src, id, systemId, input } = listOf(node.config.invoke)[at] as Fields;
  const isNamed = typeof src === 'string';
  const inlineName = isMachine(src) && src.id !== ANONYMOUS_ID ? src.id : (id ?? 'inline actor');
  return {
    name: isNamed ? src : String(inlineName),
    ...paramsOf(input),
    ...(!isNamed && { isInline: true }),
    ...(typeof id === 'string' && { id }),
    ...(typeof systemId === 'string' && { systemId }),
  };
}

function transitionModel(
  node: AnyStateNode,
  transition: AnyTransitionDefinition,
  event: string | undefined,
): TransitionModel {
  const { machine } = node;
  const { guard, target = [], reenter, description } = transition;
  if (target.some((it) => it.machine !== machine)) {
    throw new TypeError(`a transition of '${machine.id}' targets a state of another machine`);
  }
  const targets = target.map(({ path }) => pathOf(path));
  const condition = guard === undefined ? undefined : guardOf(machine, guard);
  const calls = transition.actions.map(callOf);
  const trigger = triggerOf(node, transition);
  const meta = dataFields(transition.meta);
  return {
    event,
    guard: condition && conditionText(condition),
    actions: calls.map(({ name }) => name),
    target: targets[0],
    reenter: reenter === true,
    ...(description && { description }),
    ...(targets.length > 1 && { targets }),
    ...(trigger && { trigger }),
    ...(condition && (condition.type !== 'call' || isDetailed(condition)) && { condition }),
    ...(calls.some(isDetailed) && { calls }),
    ...(Object.keys(meta).length > 0 && { meta }),
  };
}

function triggerOf(node: AnyStateNode, transition: AnyTransitionDefinition): Trigger | undefined {
  const { eventType, delay } = transition as { eventType: string; delay?: number | string };
  if (delay !== undefined) {
    const millis: unknown = node.machine.implementations.delays[delay];
    return { type: 'after', delay, ...(typeof millis === 'number' && { millis }) };
  }
  if (eventType === `xstate.done.state.${node.id}`) return { type: 'stateDone' };
  for (const [invocation, { id }] of node.invoke.entries()) {
    const { name, id: actor = name } = invocationOf(node, invocation);
    if (eventType === `xstate.done.actor.${id}`) return { type: 'done', invocation, actor };
    if (eventType === `xstate.error.actor.${id}`) return { type: 'error', invocation, actor };
    if (eventType === `xstate.snapshot.${id}`) return { type: 'snapshot', invocation, actor };
  }
  return undefined;
}

function guardOf(machine: AnyStateMachine, guard: unknown): Condition {
  if (typeof guard !== 'function' || !('check' in guard)) {
    const expression = expressionOf(guard);
    return { type: 'call', ...callOf(guard), ...(expression && { expression }) };
  }
  const { guards, stateValue } = guard as unknown as Fields;
  if (Array.isArray(guards)) {
    const operands = guards.map((it) => guardOf(machine, it));
    return { type: operatorOf(guard as unknown as Combinator), operands };
  }
  if (typeof stateValue === 'string') {
    const isId = stateValue.startsWith('#');
    return { type: 'in', paths: [isId ? pathById(machine, stateValue) : stateValue] };
  }
  const paths = activePaths(stateValue);
  return { type: 'in', paths: paths.filter((path) => !paths.some((it) => isInside(it, path))) };
}

/** Returns the source text of an anonymous guard that only returns an expression. */
function expressionOf(guard: unknown): string | undefined {
  if (typeof guard !== 'function' || !['', 'guard'].includes(guard.name)) return undefined;
  const source = String(guard)
    .replaceAll(/^\s*\/\/.*/gm, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll(RENAMED_IMPORT, '$2$1')
    .replaceAll(/\b__meta\b/g, 'import.meta');
  const body = /^(?:[\w ]*\([^()]*\)|[\w$]+) ?(?:=> ?|(?=\{))(.*)/.exec(source)?.[1] ?? '';
  const returned = body.startsWith('{') ? /^\{ ?return\b ?(.*?);? ?\}$/.exec(body)?.[1] : body;
  // A compiler turns the call of an imported function into `(0, _module.name)(…)`.
  const text = [...(returned ?? '').replaceAll(/\(0, ?(?:[\w$]+\.)?([\w$]+)\)\(/g, '$1(')];
  const cut = text.length > EXPRESSION_LENGTH_MAX ? '…' : '';
  return text.slice(0, EXPRESSION_LENGTH_MAX).join('') + cut;
}

interface Combinator {
  check(snapshot: unknown, args: unknown, guard: { guards: (() => boolean)[] }): boolean;
}

/** Identifies `and`, `or` and `not` by their truth tables, because a minifier renames them. */
function operatorOf({ check }: Combinator): 'and' | 'or' | 'not' {
  const snapshot = { machine: { implementations: { guards: {} } } };
  const holds = (...values: boolean[]): boolean => {
    return check(snapshot, {}, { guards: values.map((value) => () => value) });
  };
  if (holds(false)) return 'not';
  return holds(true, false) ? 'or' : 'and';
}

function pathById(machine: AnyStateMachine, id: string): string {
  return pathOf(machine.getStateNodeById(id).path);
}

/** The names that JavaScript gives to an anonymous function in a machine's configuration. */
const ANONYMOUS = new Set(['', 'actions', 'entry', 'exit']);

function callOf(it: unknown): Call {
  if (typeof it === 'string') return { name: it };
  const { type, params, event } = it as Fields;
  if (typeof it !== 'function') return { name: String(type), ...paramsOf(params) };
  if (typeof type !== 'string') {
    return { name: ANONYMOUS.has(it.name) ? 'inline' : String(it.name), isInline: true };
  }
  // One of XState's action creators, such as `assign` or `raise`.
  const sent = isRecord(event) ? `(${event['type']})` : '';
  return { name: `${type.replace(/^xstate\./, '')}${sent}`, isInline: true };
}

function isDetailed({ params, hasComputedParams, isInline }: Call): boolean {
  return params !== undefined || hasComputedParams === true || isInline === true;
}

function paramsOf(params: unknown): Pick<Call, 'params' | 'hasComputedParams'> {
  if (params === undefined) return {};
  return isData(params) ? { params } : { hasComputedParams: true };
}

function dataFields(value: unknown): Meta {
  if (!isRecord(value)) return {};
  return Object.fromEntries(Object.entries(value).filter(([, field]) => isData(field)));
}

/** True if JSON can hold the value without changing it. */
function isData(value: unknown, depth = 0): boolean {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return true;
  if (typeof value === 'number') return Number.isFinite(value);
  if (depth === DATA_DEPTH_MAX || !(Array.isArray(value) || isRecord(value))) return false;
  return Object.values(value).every((it) => isData(it, depth + 1));
}

function isRecord(value: unknown): value is Fields {
  if (typeof value !== 'object' || value === null) return false;
  return [Object.prototype, null].includes(Object.getPrototypeOf(value));
}

function listOf(value: unknown): readonly unknown[] {
  if (value === undefined) return [];
  return Array.isArray(value) ? value : [value];
}
