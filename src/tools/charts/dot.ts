/** Exports a chart for Graphviz. Atomic states are nodes, and states with children are clusters. */
import {
  behaviourLines,
  describedLines,
  indented,
  internalLines,
  wrap,
} from '../../runtime/chart-model/labels.js';
import {
  type ChartModel,
  type StateModel,
  statesOf,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isWithin } from '../../runtime/chart-model/paths.js';
import { exportNotes } from './notes.js';

const COLUMNS = 48;

/**
 * Returns the chart as Graphviz DOT source, ending with a newline.
 *
 * @example
 * writeFileSync('raft.dot', toDot(model)); // then run: dot -Tpng raft.dot -o raft.png
 */
export function toDot({ name, root }: ChartModel): string {
  const lines = [
    `digraph ${quote(name)} {`,
    ...exportNotes({ name, root }, 'dot').map((note) => `  // ${note.replaceAll(/\s/g, ' ')}`),
    `  label=${label(textOf(root))}; labelloc=t; labeljust=l;`,
    '  compound=true;',
    '  fontname="Helvetica";',
    '  node [shape=box, style=rounded, fontname="Helvetica"];',
    '  edge [fontname="Helvetica", fontsize=10];',
  ];
  const arrows = arrowsOf(root);
  const used = new Set(arrows.flatMap(({ tail, head }) => [tail.node, head.node]));
  const edges = arrows.map((arrow) => `  ${drawn(arrow)};`);
  return `${[...lines, ...bodyLines(root, used), ...edges, '}'].join('\n')}\n`;
}

/**
 * One end of an edge. Graphviz connects only nodes, so an edge to or from a cluster ends at a node
 * inside it and is clipped at the cluster's border. The other end must be outside that cluster.
 */
interface End {
  readonly node: string;
  readonly cluster?: string;
}

interface Arrow {
  readonly tail: End;
  readonly head: End;
  readonly label?: string;
}

function bodyLines(state: StateModel, used: ReadonlySet<string>): string[] {
  const lines: string[] = [];
  const [begin, any] = [beginOf(state.path), anyOf(state.path)];
  if (used.has(begin)) lines.push(`${quote(begin)} [shape=point, label=""];`);
  if (used.has(any)) {
    lines.push(`${quote(any)} [label="any state", style="rounded,dashed", fontsize=10];`);
  }
  return indented([...lines, ...state.states.flatMap((child) => stateLines(child, used))]);
}

function stateLines(state: StateModel, used: ReadonlySet<string>): string[] {
  const text = `label=${label(textOf(state))}`;
  const peripheries = state.type === 'final' ? ', peripheries=2' : '';
  if (state.states.length === 0) return [`${quote(state.path)} [${text}${peripheries}];`];
  const open = `subgraph ${quote(clusterOf(state.path))} {`;
  return [open, `  ${text}; labeljust=l; style=rounded;`, ...bodyLines(state, used), '}'];
}

function textOf(state: StateModel): string {
  const description = wrap(state.description, COLUMNS);
  return [state.key, ...description, ...behaviourLines(state), ...internalLines(state)].join('\n');
}

function arrowsOf(root: StateModel): Arrow[] {
  const all = new Map(statesOf(root).map((state) => [state.path, state]));
  const arrows = [...all.values()].flatMap(({ path, transitions }) =>
    transitions.flatMap((transition) =>
      targetsOf(transition).map((target): Arrow => {
        const ends = {
          tail: holds(all, path, target) ? { node: anyOf(path) } : endOf(all, path),
          head: holds(all, target, path) ? { node: beginOf(target) } : endOf(all, target),
        };
        return { ...ends, label: describedLines(transition).join('\n') };
      }),
    ),
  );
  const heads = new Set(arrows.map(({ head }) => head.node));
  const beginnings = [...all.values()].flatMap(({ path, initial, states }) => {
    const tail = { node: beginOf(path) };
    // Entering a parallel state enters all its children. Draw these arrows only if another arrow
    // leads to the state's start node.
    if (initial === undefined && !heads.has(tail.node)) return [];
    const first = states.filter(({ key }) => initial === undefined || key === initial);
    return first.map((child): Arrow => ({ tail, head: endOf(all, child.path) }));
  });
  return [...beginnings, ...arrows];
}

/** Checks that `path` has children and that `other` is `path` itself or one of its descendants. */
function holds(all: ReadonlyMap<string, StateModel>, path: string, other: string): boolean {
  return all.get(path)?.states.length !== 0 && isWithin(other, path);
}

function endOf(all: ReadonlyMap<string, StateModel>, path: string): End {
  let state = all.get(path);
  if (state === undefined || state.states.length === 0) return { node: path };
  while (state.states.length > 0) {
    const { initial, states }: StateModel = state;
    state = (states.find(({ key }) => key === initial) ?? states[0]) as StateModel;
  }
  return { node: state.path, cluster: path };
}

function drawn({ tail, head, label: text }: Arrow): string {
  const attributes = text === undefined ? [] : [`label=${label(text)}`];
  if (tail.cluster !== undefined) attributes.push(`ltail=${quote(clusterOf(tail.cluster))}`);
  if (head.cluster !== undefined) attributes.push(`lhead=${quote(clusterOf(head.cluster))}`);
  return `${quote(tail.node)} -> ${quote(head.node)} [${attributes.join(', ')}]`;
}

/** Returns the id of the dot from which a state's initial arrow starts. */
function beginOf(path: string): string {
  return `${path}#initial`;
}

/** Returns the id of the "any state" node, where arrows from a state to its descendants start. */
function anyOf(path: string): string {
  return `${path}#any`;
}

function clusterOf(path: string): string {
  return `cluster ${path}`;
}

/** Quotes a label. `&` is escaped because Graphviz interprets HTML entities. */
function label(text: string): string {
  return quote(text.replaceAll('&', '&amp;'));
}

function quote(text: string): string {
  const escaped = text.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\l');
  return `"${escaped}"`;
}
