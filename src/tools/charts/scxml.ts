/**
 * Exports a chart as SCXML (W3C Recommendation, 2015).
 *
 * Each guard becomes a call to a stub function in the data model, which returns false until the
 * user implements it. Each action becomes a `<log>` element with the action's name. An interpreter
 * can therefore run the chart without looping forever. An `after` transition becomes a delayed
 * `<send>`. Descriptions, tags and timers use a separate XML namespace, which other tools ignore.
 */

import {
  type Call,
  type ChartModel,
  type Condition,
  callsOf,
  conditionOf,
  type StateModel,
  statesOf,
  type TransitionModel,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { endlessTransitions } from './eventless.js';
import { namesByKey } from './names.js';
import { exportNotes, guardsIn } from './notes.js';
import { escapeXml } from './xml.js';

const NAMESPACE = 'https://conclave.invalid/scxml';

/**
 * Returns the chart as an SCXML document, ending with a newline.
 *
 * @example
 * writeFileSync('raft.scxml', toScxml(model));
 */
export function toScxml(model: ChartModel): string {
  return new Document(model).text();
}

/**
 * Returns the id of every state in the document that `toScxml` produces, parents first.
 *
 * @example
 * for (const id of scxmlIds(model)) console.log(id);
 */
export function scxmlIds(model: ChartModel): string[] {
  return [...idsOf(model).values()];
}

/** Maps each state's path to its SCXML id. */
function idsOf({ name, root }: ChartModel): ReadonlyMap<string, string> {
  const states = isState(root) ? statesOf(root) : statesOf(root).slice(1);
  const paths = states.map(({ path }) => path);
  return namesByKey(paths, toIdentifier, name);
}

/** True if the root needs its own element: `<scxml>` has no regions or behaviour. */
function isState(root: StateModel): boolean {
  const { type, transitions, entry, exit, invocations = [], initialCalls = [], states } = root;
  const behaviour = [transitions, entry, exit, invocations, initialCalls];
  if (type !== 'compound' || behaviour.some(({ length }) => length > 0)) return true;
  if (states.some((it) => it.type === 'history')) return true;
  return statesOf(root).some(({ transitions }) => transitions.some(({ target }) => target === ''));
}

class Document {
  readonly #model: ChartModel;
  readonly #ids: ReadonlyMap<string, string>;
  /** Maps each guard to the name of its stub function. */
  readonly #guards: ReadonlyMap<string, string>;
  readonly #endless: ReadonlySet<TransitionModel>;
  readonly #lines: string[] = [];

  constructor(model: ChartModel) {
    this.#model = model;
    this.#ids = idsOf(model);
    const guards = statesOf(model.root).flatMap(({ transitions }) =>
      transitions.flatMap((it) => guardsIn(conditionOf(it)).map(({ name }) => name)),
    );
    this.#guards = namesByKey([...new Set(guards)], functionName);
    this.#endless = endlessTransitions(model.root);
  }

  text(): string {
    const { name, root } = this.#model;
    const isWrapped = isState(root);
    const begins = isWrapped ? '' : this.#initial(root);
    this.#lines.push(
      '<?xml version="1.0" encoding="UTF-8"?>',
      ...exportNotes(this.#model, 'scxml').map((note) => {
        return `<!-- ${escapeXml(note).replaceAll(/-(?=-)/g, '- ')} -->`;
      }),
      `<scxml xmlns="http://www.w3.org/2005/07/scxml" xmlns:conclave="${NAMESPACE}" version="1.0"`,
      `  datamodel="ecmascript" name="${escapeXml(name)}"${begins}>`,
    );
    this.#dataModel();
    for (const state of isWrapped ? [root] : root.states) this.#state(state, '  ', root);
    this.#lines.push('</scxml>');
    return `${this.#lines.join('\n')}\n`;
  }

  #dataModel(): void {
    const { root } = this.#model;
    const delays = statesOf(root).flatMap(({ transitions }) =>
      transitions.flatMap(({ trigger: it }) => {
        const isComputed = it?.type === 'after' && (it.millis ?? it.delay) === String(it.delay);
        return isComputed ? [delayVariable(it.delay)] : [];
      }),
    );
    const context = root.context?.params;
    const data = [
      ...[...this.#guards.values()].map((id) => [id, 'function () { return false; }']),
      ...[...new Set(delays)].map((id) => [id, "'1s'"]),
      ...(context === undefined ? [] : [['context', JSON.stringify(context)]]),
    ].map(([id, expr = '']) => `    <data id="${id}" expr="${escapeXml(expr)}"/>`);
    if (data.length > 0) this.#lines.push('  <datamodel>', ...data, '  </datamodel>');
  }

  #initial({ initial, states }: StateModel): string {
    const first = states.find(({ key }) => key === initial);
    return first === undefined ? '' : ` initial="${this.#ids.get(first.path)}"`;
  }

  #state(state: StateModel, indent: string, parent: StateModel): void {
    const { path, history, initialCalls, tags } = state;
    const tag = state.type === 'atomic' || state.type === 'compound' ? 'state' : state.type;
    const inner = `${indent}  `;
    const attributes = [
      ` id="${this.#ids.get(path)}"`,
      initialCalls === undefined ? this.#initial(state) : '',
      attribute('type', history && (history.isDeep ? 'deep' : 'shallow')),
      attribute('conclave:tags', tags.length === 0 ? undefined : tags.join(' ')),
    ];
    this.#lines.push(`${indent}<${tag}${attributes.join('')}>`);
    this.#about(state, inner);
    if (history !== undefined) {
      const first = parent.states.filter(({ key, type }) => {
        return type !== 'history' && key === (parent.initial ?? key);
      });
      const targets = history.targets.length > 0 ? history.targets : first.map((it) => it.path);
      this.#lines.push(`${inner}<transition${this.#targets(targets)}/>`);
    }
    this.#behaviour(state, inner);
    // SCXML takes the first match in document order, and XState takes the most specific one.
    const ordered = state.transitions.toSorted((a, b) => generality(a) - generality(b));
    for (const transition of ordered) this.#transition(state, transition, inner);
    for (const child of state.states) this.#state(child, inner, state);
    this.#lines.push(`${indent}</${tag}>`);
  }

  #about({ description, source, timers }: StateModel, indent: string): void {
    if (description !== '') {
      const from = attribute('source', source || undefined);
      const text = escapeXml(description);
      this.#lines.push(`${indent}<conclave:about${from}>${text}</conclave:about>`);
    }
    for (const [timer, delay] of Object.entries(timers)) {
      const attributes = attribute('name', timer) + attribute('delay', delay);
      this.#lines.push(`${indent}<conclave:timer${attributes}/>`);
    }
  }

  /** Writes a state's entry and exit actions, its delayed events, its actors and its output. */
  #behaviour(state: StateModel, indent: string): void {
    const delays = new Map<string, string>();
    for (const transition of state.transitions) {
      const { trigger } = transition;
      if (trigger?.type !== 'after') continue;
      const delay = trigger.millis ?? trigger.delay;
      const time =
        typeof delay === 'number' ? `delay="${delay}ms"` : `delayexpr="${delayVariable(delay)}"`;
      delays.set(this.#event(state, transition) as string, time);
    }
    const sends = [...delays].map(([id, time]) => `<send id="${id}" event="${id}" ${time}/>`);
    const cancels = [...delays.keys()].map((id) => `<cancel sendid="${id}"/>`);
    const { entry, entryCalls, exit, exitCalls, initialCalls, invocations = [], output } = state;
    this.#element('onentry', [...callsOf(entry, entryCalls).map(log), ...sends], indent);
    this.#element('onexit', [...callsOf(exit, exitCalls).map(log), ...cancels], indent);
    if (initialCalls !== undefined) {
      const target = this.#initial(state).replace('initial', 'target');
      const transition = `<transition${target}>${initialCalls.map(log).join('')}</transition>`;
      this.#element('initial', [transition], indent);
    }
    for (const [at, { name, params }] of invocations.entries()) {
      const open = `invoke id="${this.#invokeId(state, at)}"${attribute('src', name)}`;
      if (params === undefined) this.#lines.push(`${indent}<${open}/>`);
      else this.#element(open, [`<param name="input"${expression(params)}/>`], indent);
    }
    if (state.type === 'final' && output?.params !== undefined) {
      this.#element('donedata', [`<content${expression(output.params)}/>`], indent);
    }
  }

  #transition(state: StateModel, transition: TransitionModel, indent: string): void {
    const { reenter, actions, calls, description } = transition;
    const targets = targetsOf(transition);
    // By default SCXML exits the source state, but XState does so only with `reenter`.
    const isInternal = !reenter && targets.some((it) => isInside(it, state.path));
    const attributes = [
      attribute('event', this.#event(state, transition)),
      attribute('cond', this.#condition(transition)),
      this.#targets(targets),
      isInternal ? ' type="internal"' : '',
      attribute('conclave:description', description),
    ].join('');
    if (actions.length === 0) this.#lines.push(`${indent}<transition${attributes}/>`);
    else this.#element(`transition${attributes}`, callsOf(actions, calls).map(log), indent);
  }

  #event(state: StateModel, { event, trigger }: TransitionModel): string | undefined {
    if (trigger === undefined) return event?.replaceAll(/\s/g, '_');
    const id = this.#ids.get(state.path);
    if (trigger.type === 'stateDone') return `done.state.${id}`;
    if (trigger.type !== 'after') {
      return `${trigger.type}.invoke.${this.#invokeId(state, trigger.invocation)}`;
    }
    // The delay comes last, because an SCXML event name also matches names that extend it.
    return toIdentifier(`after.${id}_${trigger.delay}`);
  }

  #invokeId({ path, invocations }: StateModel, at: number): string {
    return toIdentifier(`${this.#ids.get(path)}_${invocations?.[at]?.id ?? `actor${at}`}`);
  }

  #targets(paths: readonly string[]): string {
    return attribute('target', paths.map((path) => this.#ids.get(path)).join(' ') || undefined);
  }

  #condition(transition: TransitionModel): string | undefined {
    const condition = conditionOf(transition);
    if (condition !== undefined) return this.#expression(condition);
    return this.#endless.has(transition) ? 'false' : undefined;
  }

  #expression(condition: Condition): string {
    if (condition.type === 'call') {
      return `${this.#guards.get(condition.name)}(${JSON.stringify(condition.params) ?? ''})`;
    }
    if (condition.type === 'in') {
      return condition.paths.map((path) => `In('${this.#ids.get(path)}')`).join(' && ');
    }
    const operands = condition.operands.map((it) => {
      return it.type === 'call' || it.type === 'not'
        ? this.#expression(it)
        : `(${this.#expression(it)})`;
    });
    if (condition.type === 'not') return `!${operands[0]}`;
    return (
      operands.join(condition.type === 'and' ? ' && ' : ' || ') || `${condition.type === 'and'}`
    );
  }

  /** Writes an element, unless it has no children. */
  #element(open: string, children: readonly string[], indent: string): void {
    if (children.length === 0) return;
    const inner = children.map((child) => `${indent}  ${child}`);
    this.#lines.push(`${indent}<${open}>`, ...inner, `${indent}</${open.split(' ')[0]}>`);
  }
}

/** Returns an attribute with a leading space, or '' if it has no value. */
function attribute(name: string, value: string | undefined): string {
  return value === undefined ? '' : ` ${name}="${escapeXml(value)}"`;
}

function expression(data: unknown): string {
  return attribute('expr', JSON.stringify(data));
}

function log({ name, params }: Call): string {
  return `<log${attribute('label', name)}${expression(params)}/>`;
}

/** Sorts exact events before wildcards, and longer names before the names that they extend. */
function generality({ event = '' }: TransitionModel): number {
  return (event.endsWith('*') ? 1000 : 0) - event.split('.').length;
}

function delayVariable(delay: number | string): string {
  return functionName(`delay_${delay}`);
}

/** Converts a path to a valid XML id. In particular, it must not contain whitespace. */
function toIdentifier(path: string): string {
  const name = path.replaceAll(/[^\p{L}\p{N}._-]/gu, '_');
  return /^[\p{L}_]/u.test(name) ? name : `_${name}`;
}

/** JavaScript's reserved words and SCXML's built-in `In`, which a stub function must not use. */
const RESERVED = new Set(
  (
    'await break case catch class const continue debugger default delete do else enum export ' +
    'extends false finally for function if implements import in instanceof interface let new ' +
    'null package private protected public return static super switch this throw true try ' +
    'typeof var void while with yield eval arguments In context'
  ).split(' '),
);

function functionName(guard: string): string {
  const name = guard.replaceAll(/[^\p{L}\p{N}$_]/gu, '_');
  return /^[\p{L}$_]/u.test(name) && !RESERVED.has(name) ? name : `_${name}`;
}
