/** Exports a chart as a Mermaid `stateDiagram-v2`, which GitHub renders inline in Markdown. */
import {
  behaviourLines,
  describedLines,
  indented,
  internalLines,
} from '../../runtime/chart-model/labels.js';
import {
  allTargets,
  type ChartModel,
  type StateModel,
  statesOf,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { namesByKey } from './names.js';
import { exportNotes } from './notes.js';

/**
 * Returns the chart as Mermaid source, ending with a newline.
 *
 * @example
 * writeFileSync('raft.mmd', toMermaid(model));
 */
export function toMermaid({ name, root }: ChartModel): string {
  const states = statesOf(root);
  const paths = states.map(({ path }) => path);
  const ids = namesByKey(paths, toIdentifier, 'root');
  const lines = [
    ...exportNotes({ name, root }, 'mermaid').map((note) => `%% ${escaped(note)}`),
    ...(isState(root) ? stateLines(root, ids) : bodyLines(root, ids)),
    // Emit the arrows after all states. Mermaid cannot draw an arrow that is declared inside a
    // region and points out of that region.
    ...states.flatMap((state) => arrowLines(state, states, ids)),
  ];
  // The front matter is YAML, and a JSON string is a valid YAML string.
  const head = ['---', `title: ${JSON.stringify(name)}`, '---', 'stateDiagram-v2'];
  return `${[...head, ...indented(lines)].join('\n')}\n`;
}

/** Maps each state's path to its Mermaid identifier. */
type Ids = ReadonlyMap<string, string>;

function bodyLines(state: StateModel, ids: Ids): string[] {
  const lines: string[] = [];
  if (allTargets([state]).some((target) => isInside(target, state.path))) {
    lines.push(`state "any state" as ${ids.get(state.path)}any`);
  }
  if (state.initial !== undefined) lines.push(`[*] --> ${ids.get(firstIn(state))}`);
  for (const [at, child] of state.states.entries()) {
    if (state.type === 'parallel' && at > 0) lines.push('--');
    lines.push(...stateLines(child, ids));
  }
  return lines;
}

function stateLines(state: StateModel, ids: Ids): string[] {
  const id = ids.get(state.path);
  const lines = [`state "${escaped(state.key)}" as ${id}`];
  const texts = [state.description, ...behaviourLines(state), ...internalLines(state)];
  const notes = texts.map(escaped).filter((line) => line !== '');
  if (state.states.length === 0) {
    lines.push(...notes.map((line) => `${id} : ${line}`));
    if (state.type === 'final') lines.push(`${id} --> [*]`);
  } else {
    lines.push(`state ${id} {`, ...indented(bodyLines(state, ids)), '}');
    if (notes.length > 0) lines.push(`note left of ${id} : ${notes.join('<br>')}`);
  }
  return lines;
}

function arrowLines(state: StateModel, all: readonly StateModel[], ids: Ids): string[] {
  return state.transitions.flatMap((transition) =>
    targetsOf(transition).map((target) => {
      // Mermaid cannot draw an arrow between a state and its own descendant.
      const any = isInside(target, state.path) ? 'any' : '';
      const ancestor = isInside(state.path, target)
        ? all.find(({ path }) => path === target)
        : undefined;
      const to = ancestor === undefined ? target : firstIn(ancestor);
      const label = describedLines(transition).map(escaped).join('<br>');
      return `${ids.get(state.path)}${any} --> ${ids.get(to)} : ${label}`;
    }),
  );
}

/** Returns the path of a state's initial child, or its own path if it has none. */
function firstIn({ path, initial, states }: StateModel): string {
  return states.find(({ key }) => key === initial)?.path ?? path;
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
