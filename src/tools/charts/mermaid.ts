/** Exports a chart as a Mermaid `stateDiagram-v2`, which GitHub renders inline in Markdown. */
import { behaviourLines, describedLines, internalLines } from '../../runtime/chart-model/labels.js';
import {
  type ChartModel,
  type StateModel,
  statesOf,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { distinctNames } from './names.js';
import { exportNotes } from './notes.js';

/**
 * Returns the chart as Mermaid source, ending with a newline.
 *
 * @example
 * writeFileSync('raft.mmd', toMermaid(model));
 */
export function toMermaid({ name, root }: ChartModel): string {
  return new Diagram(name, root).text();
}

class Diagram {
  readonly #title: string;
  readonly #root: StateModel;
  /** Maps each state's path to its Mermaid identifier. */
  readonly #ids: ReadonlyMap<string, string>;
  readonly #lines: string[] = [];

  constructor(title: string, root: StateModel) {
    this.#title = title;
    this.#root = root;
    const paths = statesOf(root).map(({ path }) => path);
    const names = distinctNames(
      paths.map((path) => (path === '' ? 'root' : path)),
      toIdentifier,
    );
    this.#ids = new Map(paths.map((path, at) => [path, names[at] as string]));
  }

  text(): string {
    // The front matter is YAML, and a JSON string is a valid YAML string.
    this.#lines.push('---', `title: ${JSON.stringify(this.#title)}`, '---', 'stateDiagram-v2');
    const notes = exportNotes({ name: this.#title, root: this.#root }, 'mermaid');
    for (const note of notes) this.#lines.push(`  %% ${escaped(note)}`);
    if (isState(this.#root)) this.#state(this.#root, 1);
    else this.#body(this.#root, 1);
    // Emit the arrows after all states. Mermaid cannot draw an arrow that is declared inside a
    // region and points out of that region.
    for (const state of statesOf(this.#root)) this.#arrows(state);
    return `${this.#lines.join('\n')}\n`;
  }

  #body({ type, path, initial, states, transitions }: StateModel, depth: number): void {
    const indent = '  '.repeat(depth);
    if (transitions.flatMap(targetsOf).some((target) => isInside(target, path))) {
      this.#lines.push(`${indent}state "any state" as ${this.#idOf(path)}any`);
    }
    if (initial !== undefined) {
      const first = this.#firstIn(path);
      this.#lines.push(`${indent}[*] --> ${this.#idOf(first)}`);
    }
    for (const [at, child] of states.entries()) {
      if (type === 'parallel' && at > 0) this.#lines.push(`${indent}--`);
      this.#state(child, depth);
    }
  }

  #state(state: StateModel, depth: number): void {
    const indent = '  '.repeat(depth);
    const id = this.#idOf(state.path);
    this.#lines.push(`${indent}state "${escaped(state.key)}" as ${id}`);
    const words = [state.description, ...behaviourLines(state), ...internalLines(state)];
    const said = words.map(escaped).filter((line) => line !== '');
    if (state.states.length === 0) {
      for (const line of said) this.#lines.push(`${indent}${id} : ${line}`);
      if (state.type === 'final') this.#lines.push(`${indent}${id} --> [*]`);
      return;
    }
    this.#lines.push(`${indent}state ${id} {`);
    this.#body(state, depth + 1);
    this.#lines.push(`${indent}}`);
    if (said.length > 0) this.#lines.push(`${indent}note left of ${id} : ${said.join('<br>')}`);
  }

  #arrows(state: StateModel): void {
    const ways = state.transitions.flatMap((it) => targetsOf(it).map((to) => [it, to] as const));
    for (const [transition, target] of ways) {
      // Mermaid cannot draw an arrow between a state and its own descendant.
      const any = isInside(target, state.path) ? 'any' : '';
      const to = isInside(state.path, target) ? this.#firstIn(target) : target;
      const label = describedLines(transition).map(escaped).join('<br>');
      this.#lines.push(`  ${this.#idOf(state.path)}${any} --> ${this.#idOf(to)} : ${label}`);
    }
  }

  /** Returns the path of a state's initial child, or its own path if it has none. */
  #firstIn(path: string): string {
    const { initial, states } = statesOf(this.#root).find((it) => it.path === path) as StateModel;
    return states.find(({ key }) => key === initial)?.path ?? path;
  }

  #idOf(path: string): string {
    return this.#ids.get(path) as string;
  }
}

/** True if the root must be drawn as a state: it has regions or behaviour of its own. */
function isState(root: StateModel): boolean {
  if (root.type !== 'compound') return true;
  if (behaviourLines(root).length + internalLines(root).length > 0) return true;
  return statesOf(root).some(({ path, transitions }) =>
    transitions.some(({ target }) => target === '' || (path === '' && target !== undefined)),
  );
}

/**
 * Converts a path to letters, digits and underscores. The trailing underscore avoids clashes with
 * Mermaid's keywords (`end`, `note`, `root`) and generated names (`x_start`).
 */
function toIdentifier(path: string): string {
  return `${path.replaceAll(/[^\p{L}\p{M}\p{N}]/gu, '_')}_`;
}

/** Characters that end a Mermaid statement or string, or that Markdown interprets. */
const SIGNS = /["#$%&*:;<>@\\^`{|}~]|(?<=\[)\[|(?<=\])\(|(?<![\p{L}\p{N}])_|_(?![\p{L}\p{N}])/gu;
/** Text that would start a list, an automatic link or a `direction` statement. */
const STARTS = /(?<=^\d+)[.)]|^[+=-]|(?<=\bwww)\.|(?<=\bdirection) (?=TB|BT|RL|LR)/giu;

/** Escapes text with Mermaid's entity codes, which are HTML entities without the ampersand. */
function escaped(text: string): string {
  const entity = (sign: string) => `#${sign.codePointAt(0)};`;
  const line = text.replaceAll(/\s+/g, ' ').trim();
  return line.replaceAll(SIGNS, entity).replaceAll(STARTS, entity);
}
