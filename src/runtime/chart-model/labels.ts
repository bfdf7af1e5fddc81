/** The text of states and transitions, shared by all drawing formats. */
import {
  type Call,
  type Condition,
  callsOf,
  type StateModel,
  type TransitionModel,
} from './model.js';

/** Longer parameters are cut off in drawings. */
const PARAMS_LENGTH_MAX = 40;

/** Formats a transition in UML style: `event [guard] / action, action`. */
export function transitionLabel(transition: TransitionModel): string {
  const { actions, calls } = transition;
  const cause = causeText(transition);
  return actions.length === 0 ? cause : `${cause} / ${callsText(callsOf(actions, calls))}`;
}

/** Returns a transition's description, if it has one, followed by its label. */
export function describedLines(transition: TransitionModel): string[] {
  const { description } = transition;
  return [...(description === undefined ? [] : [description]), transitionLabel(transition)];
}

/** Formats the event and the guard of a transition: `event [guard]`. */
export function causeText(transition: TransitionModel): string {
  const { guard } = transition;
  return guard === undefined ? eventText(transition) : `${eventText(transition)} [${guard}]`;
}

function eventText({ event, trigger }: TransitionModel): string {
  if (trigger === undefined) return event ?? 'always';
  if (trigger.type === 'stateDone') return 'onDone';
  if (trigger.type !== 'after') return `${trigger.type}: ${trigger.actor}`;
  const { delay, millis } = trigger;
  if (typeof delay === 'number') return `after ${durationText(delay)}`;
  return millis === undefined ? `after ${delay}` : `after ${delay} (${durationText(millis)})`;
}

export function durationText(millis: number): string {
  if (millis >= 3_600_000 && millis % 3_600_000 === 0) return `${millis / 3_600_000}h`;
  if (millis >= 60_000 && millis % 60_000 === 0) return `${millis / 60_000}min`;
  return millis >= 1000 ? `${millis / 1000}s` : `${millis}ms`;
}

/** Formats a guard, such as `isPaid and not (isBlocked or in(shop.closed))`. */
export function conditionText(condition: Condition): string {
  if (condition.type === 'call') return condition.expression ?? callText(condition);
  if (condition.type === 'in') return `in(${condition.paths.join(', ')})`;
  const operands = condition.operands.map((it) => {
    return it.type === 'and' || it.type === 'or' ? `(${conditionText(it)})` : conditionText(it);
  });
  return condition.type === 'not' ? `not ${operands[0]}` : operands.join(` ${condition.type} `);
}

/** Formats an action or guard with its parameters, such as `notify(to: "owner")`. */
export function callText({ name, params, hasComputedParams }: Call): string {
  if (hasComputedParams) return `${name}(…)`;
  if (params === undefined) return name;
  const isRecord = typeof params === 'object' && params !== null && !Array.isArray(params);
  const fields = isRecord
    ? Object.entries(params).map(([key, value]) => `${key}: ${JSON.stringify(value)}`)
    : [JSON.stringify(params)];
  const text = [...fields.join(', ')];
  const cut = text.length > PARAMS_LENGTH_MAX ? '…' : '';
  return `${name}(${text.slice(0, PARAMS_LENGTH_MAX).join('')}${cut})`;
}

function callsText(calls: readonly Call[]): string {
  return calls.map(callText).join(', ');
}

/** Lists the actors that a state invokes, or the kind of a history state. */
export function noteLines({ invocations = [], history }: StateModel): string[] {
  if (history !== undefined) return [history.isDeep ? 'deep history (H*)' : 'history (H)'];
  return invocations.map(({ name, id }) => {
    return id === undefined || id === name ? `invoke: ${name}` : `invoke: ${name} (${id})`;
  });
}

/** Lists a state's invoked actors, its timers, and its entry and exit actions. */
export function behaviourLines(state: StateModel): string[] {
  const { entry, exit, timers, initialCalls, history } = state;
  const lines = noteLines(state);
  if (history?.targets.length) lines.push(`default: ${history.targets.join(', ')}`);
  for (const [timer, delay] of Object.entries(timers)) lines.push(`timer ${timer}: ${delay}`);
  if (entry.length > 0) lines.push(`entry / ${callsText(callsOf(entry, state.entryCalls))}`);
  if (initialCalls !== undefined) lines.push(`initial / ${callsText(initialCalls)}`);
  if (exit.length > 0) lines.push(`exit / ${callsText(callsOf(exit, state.exitCalls))}`);
  return lines;
}

/** Lists a state's targetless transitions, which are drawn inside its box. */
export function internalLines(state: StateModel): string[] {
  return state.transitions.filter(({ target }) => target === undefined).map(transitionLabel);
}

/** Wraps text at whitespace. A line exceeds `columns` only if a single word does. */
export function wrap(text: string, columns: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(/[ \t\r\n]+/)) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= columns) {
      lines[lines.length - 1] = `${last} ${word}`;
    } else if (word !== '') {
      lines.push(word);
    }
  }
  return lines;
}

export function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}
