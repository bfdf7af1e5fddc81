/** Exports a chart for Graphviz. Atomic states are nodes, and states with children are clusters. */
import {
  behaviourLines,
  describedLines,
  internalLines,
  wrap,
} from '../../runtime/chart-model/labels.js';
import {
  type ChartModel,
  type StateModel,
  statesOf,
  targetsOf,
} from '../../runtime/chart-model/model.js';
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
  body(root, used, 1, lines);
  for (const arrow of arrows) lines.push(`  ${drawn(arrow)};`);
  lines.push('}');
  return `${lines.join('\n')}\n`;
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

function body(state: StateModel, used: ReadonlySet<string>, depth: number, lines: string[]): void {
  const indent = '  '.repeat(depth);
  const [begin, any] = [beginOf(state.path), anyOf(state.path)];
  if (used.has(begin)) lines.push(`${indent}${quote(begin)} [shape=point, label=""];`);
  if (used.has(any)) {
    lines.push(`${indent}${quote(any)} [label="any state", style="rounded,dashed", fontsize=10];`);
  }
  for (const child of state.states) {
    if (child.states.length > 0) cluster(child, used, depth, lines);
    else lines.push(`${indent}${quote(child.path)} [${attributes(child)}];`);
  }
}

function cluster(
  state: StateModel,
  used: ReadonlySet<string>,
  depth: number,
  lines: string[],
): void {
  const indent = '  '.repeat(depth);
  lines.push(`${indent}subgraph ${quote(clusterOf(state.path))} {`);
  lines.push(`${indent}  label=${label(textOf(state))}; labeljust=l; style=rounded;`);
  body(state, used, depth + 1, lines);
  lines.push(`${indent}}`);
}

function attributes(state: StateModel): string {
  const peripheries = state.type === 'final' ? ', peripheries=2' : '';
  return `label=${label(textOf(state))}${peripheries}`;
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
  if (all.get(path)?.states.length === 0) return false;
  return path === '' || other === path || other.startsWith(`${path}.`);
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
