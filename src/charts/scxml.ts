/**
 * Exports a chart as SCXML (W3C Recommendation, 2015).
 *
 * Each guard becomes a call to a stub function in the data model, which returns false until the
 * user implements it. Each action becomes a `<log>` element with the action's name. An interpreter
 * can therefore run the chart without looping forever. Descriptions and timers use a separate XML
 * namespace, which other tools can ignore.
 */
import { endlessTransitions } from './eventless.js';
import { type ChartModel, type StateModel, statesOf, type TransitionModel } from './model.js';
import { distinctNames } from './names.js';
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
  const names = distinctNames(
    paths.map((path) => (path === '' ? name : path)),
    toIdentifier,
  );
  return new Map(paths.map((path, at) => [path, names[at] as string]));
}

/** True if the root needs its own element: `<scxml>` cannot be parallel or have transitions. */
function isState(root: StateModel): boolean {
  if (root.type === 'parallel' || root.transitions.length > 0) return true;
  return statesOf(root).some(({ transitions }) => transitions.some(({ target }) => target === ''));
}

const TAGS = {
  atomic: 'state',
  compound: 'state',
  parallel: 'parallel',
  final: 'final',
  history: 'history',
} as const;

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
      transitions.flatMap(({ guard }) => guard ?? []),
    );
    const distinct = [...new Set(guards)];
    const names = distinctNames(distinct, functionName);
    this.#guards = new Map(distinct.map((guard, at) => [guard, names[at] as string]));
    this.#endless = endlessTransitions(model.root);
  }

  text(): string {
    const { name, root } = this.#model;
    const isWrapped = isState(root);
    const begins = isWrapped ? '' : this.#initial(root);
    this.#lines.push(
      '<?xml version="1.0" encoding="UTF-8"?>',
      `<scxml xmlns="http://www.w3.org/2005/07/scxml" xmlns:conclave="${NAMESPACE}" version="1.0"`,
      `  datamodel="ecmascript" name="${escapeXml(name)}"${begins}>`,
    );
    this.#dataModel();
    for (const state of isWrapped ? [root] : root.states) this.#state(state, '  ');
    this.#lines.push('</scxml>');
    return `${this.#lines.join('\n')}\n`;
  }

  #dataModel(): void {
    if (this.#guards.size === 0) return;
    const functions = [...this.#guards.values()].map(
      (name) => `    <data id="${name}" expr="function () { return false; }"/>`,
    );
    this.#lines.push('  <datamodel>', ...functions, '  </datamodel>');
  }

  #initial({ initial, states }: StateModel): string {
    const first = states.find(({ key }) => key === initial);
    return first === undefined ? '' : ` initial="${this.#ids.get(first.path)}"`;
  }

  #state(state: StateModel, indent: string): void {
    const tag = TAGS[state.type];
    const inner = `${indent}  `;
    this.#lines.push(`${indent}<${tag} id="${this.#ids.get(state.path)}"${this.#initial(state)}>`);
    if (state.description !== '') {
      const { description, source } = state;
      const from = source === '' ? '' : ` source="${escapeXml(source)}"`;
      const text = escapeXml(description);
      this.#lines.push(`${inner}<conclave:about${from}>${text}</conclave:about>`);
    }
    for (const [timer, delay] of Object.entries(state.timers)) {
      const [name, time] = [escapeXml(timer), escapeXml(delay)];
      this.#lines.push(`${inner}<conclave:timer name="${name}" delay="${time}"/>`);
    }
    this.#actions('onentry', state.entry, inner);
    this.#actions('onexit', state.exit, inner);
    for (const transition of state.transitions) this.#transition(state, transition, inner);
    for (const child of state.states) this.#state(child, inner);
    this.#lines.push(`${indent}</${tag}>`);
  }

  #transition(state: StateModel, transition: TransitionModel, indent: string): void {
    const { event, target, reenter, actions } = transition;
    // By default SCXML exits the source state, but XState does so only with `reenter`.
    const isInside = target !== undefined && isWithin(target, state.path) && !reenter;
    const condition = this.#condition(transition);
    const attributes = [
      event === undefined ? '' : ` event="${escapeXml(event.replaceAll(/\s/g, '_'))}"`,
      condition === undefined ? '' : ` cond="${condition}"`,
      target === undefined ? '' : ` target="${this.#ids.get(target)}"`,
      isInside ? ' type="internal"' : '',
    ].join('');
    if (actions.length === 0) this.#lines.push(`${indent}<transition${attributes}/>`);
    else this.#actions(`transition${attributes}`, actions, indent);
  }

  #condition(transition: TransitionModel): string | undefined {
    const { guard } = transition;
    if (guard !== undefined) return `${this.#guards.get(guard)}()`;
    return this.#endless.has(transition) ? 'false' : undefined;
  }

  #actions(element: string, names: readonly string[], indent: string): void {
    if (names.length === 0) return;
    const logs = names.map((name) => `${indent}  <log label="${escapeXml(name)}"/>`);
    this.#lines.push(`${indent}<${element}>`, ...logs, `${indent}</${element.split(' ')[0]}>`);
  }
}

function isWithin(path: string, ancestor: string): boolean {
  return ancestor === '' || path.startsWith(`${ancestor}.`);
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
    'typeof var void while with yield eval arguments In'
  ).split(' '),
);

function functionName(guard: string): string {
  const name = guard.replaceAll(/[^\p{L}\p{N}$_]/gu, '_');
  return /^[\p{L}$_]/u.test(name) && !RESERVED.has(name) ? name : `_${name}`;
}
