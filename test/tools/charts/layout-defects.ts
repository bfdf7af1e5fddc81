/** Lists the defects of a layout: text that is covered, crossed by a line or in the wrong frame. */
import { isInside } from '../../../src/runtime/chart-model/paths.js';
import {
  boundsOf,
  encloses,
  inflated,
  overlaps,
  type Point,
  passesThrough,
  type Rect,
} from '../../../src/tools/charts/geometry.js';
import type { ChartLayout, OverviewLayout } from '../../../src/tools/charts/index.js';

interface Picture {
  readonly area: Rect;
  readonly states: readonly (Rect & { readonly path: string; readonly isFrame: boolean })[];
  readonly lines: readonly {
    readonly id: string;
    readonly points: readonly Point[];
    readonly label: Rect | undefined;
  }[];
}

export function hiddenIn(layout: OverviewLayout): string[] {
  const { states, chips, arrows, events = [], origin, width, height } = layout;
  const area = { ...origin, width, height };
  const unreadable = events.filter((row) => {
    const owner = states.find(({ path }) => path === row.path) ?? area;
    return (
      !encloses(owner, row) ||
      states.some((it) => isInside(it.path, row.path) && overlaps(it, row)) ||
      arrows.some(
        ({ points, label }) => overlaps(label, row) || passesThrough(points, inflated(row, -2)),
      )
    );
  });
  return [
    ...defectsOf({ area, states: [...states, ...chips], lines: arrows }),
    ...unreadable.map(({ path, lines }) => `${lines[0]} in ${path}`),
  ];
}

export function hiddenInFullView({ states, edges, width, height }: ChartLayout): string[] {
  return defectsOf({
    area: { x: 0, y: 0, width, height },
    states: states.map((it) => ({
      ...it,
      path: it.state.path,
      isFrame: it.state.states.length > 0,
    })),
    lines: edges.map((it, at) => ({ ...it, id: `edge ${at} (${it.from} → ${it.to})` })),
  });
}

function defectsOf({ area, states, lines }: Picture): string[] {
  const boxes = [
    ...states.filter((it) => !it.isFrame).map((box) => ({ id: box.path, box })),
    ...lines.flatMap(({ id, label }) => (label === undefined ? [] : [{ id, box: label }])),
  ].map(({ id, box }) => ({ id, box: inflated(box, -0.25) }));
  const bounded = lines.map(({ id, points }) => ({
    id,
    points,
    box: inflated(boundsOf(points), 1),
  }));
  const hidden = boxes.flatMap(({ id, box }, at) => {
    const covering = boxes.slice(at + 1).filter((it) => overlaps(box, it.box));
    const crossing = bounded.filter((it) => {
      return (
        overlaps(it.box, box) && it.id !== id && passesThrough(it.points, inflated(box, -1.75))
      );
    });
    const outside = encloses(area, box) ? [] : [{ id: 'the border' }];
    return [...covering, ...crossing, ...outside].map((it) => `${id} and ${it.id}`);
  });
  const misplaced = states.flatMap((frame, at) => {
    const wrong = states.slice(at + 1).filter((it) => {
      return isInside(it.path, frame.path) ? !encloses(frame, it) : overlaps(frame, it);
    });
    return wrong.map(({ path }) => `${frame.path} and ${path}`);
  });
  return [...hidden, ...misplaced];
}
