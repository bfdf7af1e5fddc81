/** Lays out an overview in rows. It takes the charts that do not fit on a grid. */
import { type Point, type Rect, roundedPath } from './geometry.js';
import { startOf } from './grid-arrows.js';
import type { OverviewArrow } from './overview.js';
import { type Drawing, type Node, type Phrase, phraseOf } from './overview-boxes.js';
import { layoutInRows, type RowPane } from './rows/row-layout.js';
import type { Merged } from './shared.js';
import type { StateNames } from './state-names.js';

const LABEL_WIDTH = 130;
/** The width for connectors, and for labels that would have more than three lines. */
const WIDE_LABEL_WIDTH = 230;
const LINE_LENGTH_MAX = 850;

export function overviewInRows(
  nodes: readonly Node[],
  arrows: readonly Merged<OverviewArrow>[],
  pane: RowPane,
  names: StateNames,
): Drawing {
  const graph = {
    nodes: nodes.map(({ state: { path, parent, isInitial }, ...box }) => {
      return { ...box, id: path, parent, isInitial, name: names.nameOf(path) };
    }),
    edges: arrows.map(({ from, to, phrase, shared }) => ({
      from,
      to,
      text: phrase,
      sharedBy: shared?.text,
    })),
    measure,
    lineLengthMax: LINE_LENGTH_MAX,
  };
  const { rects, routes } = layoutInRows(graph, pane);
  const states = nodes.map(({ state: { path }, isFrame }) => {
    return { path, isFrame, ...(rects.get(path) as Rect) };
  });
  return {
    states,
    arrows: arrows.flatMap(({ id, shared }, at) => {
      const { points, label } = routes.get(at) ?? {};
      return points
        ? [
            {
              id,
              path: roundedPath(points),
              points,
              label: label as Phrase & Point,
              ...(shared && { sharedBy: shared.text }),
            },
          ]
        : [];
    }),
    starts: states.filter((_, at) => nodes[at]?.state.isInitial).map(startOf),
  };
}

function measure(text: string, isConnector: boolean): Phrase {
  const narrow = isConnector ? undefined : phraseOf(text, LABEL_WIDTH);
  return narrow && narrow.lines.length <= 3 ? narrow : phraseOf(text, WIDE_LABEL_WIDTH);
}
