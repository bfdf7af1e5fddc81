/** The chart of a durable machine, with the number of instances in each state. */
import { type ChartModel, statesOf } from '../../../runtime/chart-model/model.js';
import { isWithin } from '../../../runtime/chart-model/paths.js';
import {
  isActiveIn,
  type ShownStep,
  type StateCounts,
  type SuspendedState,
} from '../live/durable-protocol.js';
import type { Drawing } from './chart-drawings.js';
import { ChartViewer } from './chart-viewer.js';
import { s, set, setText } from './dom.js';

const COUNT_BADGE = { width: 72, height: 18 };

interface DurableScene {
  readonly counts: StateCounts;
  readonly suspended: readonly SuspendedState[];
  /** The state that filters the list. */
  readonly chosen: string;
  /** The active states of the open instance, or those after the selected step. */
  readonly leaves: readonly string[];
  readonly taken: ShownStep['arrows'];
}

export class DurableChart {
  readonly viewer = new ChartViewer();
  readonly #choose: (path: string) => void;
  #paths: readonly string[] = [];

  /** `choose` receives the path of a state that the user has selected. */
  constructor(choose: (path: string) => void) {
    this.#choose = choose;
    this.viewer.element.classList.add('durable-chart');
  }

  draw(model: ChartModel): void {
    this.#paths = statesOf(model.root).map(({ path }) => path);
    const layoutOptions = () => ({ badges: COUNT_BADGE });
    void this.viewer.show({ model, layoutOptions }, { detail: { expand: true } });
  }

  show(scene: DurableScene): void {
    this.viewer.mark({
      active: this.#paths.filter((path) => isActiveIn(scene.leaves, path)),
      decorate: (drawing) => showCounts(drawing, scene),
      isTaken: ({ arrows, transitions }) =>
        scene.taken.some(
          ({ from, to, source, line }) =>
            arrows.some((it) => isWithin(from, it.from) && isWithin(to, it.to)) &&
            transitions.some((it) => it.source === source && it.line === line),
        ),
      selectState: this.#choose,
    });
  }
}

function showCounts({ states }: Drawing, { counts, chosen, suspended }: DurableScene): void {
  const byPath = new Map([...Object.entries(counts.states), ['', counts.total]]);
  for (const [path, group] of states) {
    if (group.matches('.history')) continue;
    const instances = byPath.get(path) ?? 0;
    const count =
      group.querySelector('.instances') ??
      group.appendChild(s('text', { class: 'instances', ...placeOfCount(group) }));
    setText(count, instances.toLocaleString('en-US'));
    set(group, 'aria-label', `${path || 'all states'}: ${instances}`);
    set(group, 'aria-pressed', String(path === chosen && path !== ''));
    group.classList.toggle('occupied', instances > 0);
    const isCollapsed = group.matches('.collapsed');
    const found = suspended.filter((it) =>
      isCollapsed ? isWithin(it.path, path) : it.path === path,
    );
    markSuspended(group, found);
  }
}

/** Labels a state that has suspended instances. The label's tooltip has one of the errors. */
function markSuspended(group: Element, [first, ...others]: readonly SuspendedState[]): void {
  const isPartial = first?.isPartial === true || others.length > 0;
  const label = first && suspensionLabel(group, { ...first, isPartial });
  const old = group.querySelector('.suspension');
  // Replacing the label would close its tooltip.
  if (label?.isEqualNode(old)) return;
  old?.remove();
  group.classList.toggle('suspended', label !== undefined);
  if (label !== undefined) group.append(label);
}

/** The label sits on the bottom edge of the state. */
function suspensionLabel(group: Element, { count, isPartial, error }: SuspendedState): Element {
  const { x, y, width, height } = (group.firstElementChild as SVGGraphicsElement).getBBox();
  const text = `${count.toLocaleString('en-US')}${isPartial ? '+' : ''} suspended`;
  const half = 4 + 3 * text.length;
  return s(
    'g',
    { class: 'suspension', transform: `translate(${x + width / 2} ${y + height})` },
    s('title', {}, error),
    s('rect', { x: -half, y: -4, width: 2 * half, height: 15, rx: 7 }),
    s('text', { y: 7 }, text),
  );
}

/** A state with children has no space for badges, so its count goes in its top right corner. */
function placeOfCount(group: Element): Record<string, string | number> {
  const badges = group.getAttribute('data-badges')?.split(' ').map(Number);
  const frame = ['x', 'y', 'width'].map((it) => Number(group.firstElementChild?.getAttribute(it)));
  const [x = 0, y = 0, width = 0] = badges ?? frame;
  if (badges === undefined) return { x: x + width - 10, y: y + 19, 'text-anchor': 'end' };
  return { x: x + width / 2, y: y + 14, 'text-anchor': 'middle' };
}
