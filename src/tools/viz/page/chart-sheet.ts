/** Shows one statechart of a run, with a badge for each instance and the last arrow taken. */

import { statesOf } from '../../../runtime/chart-model/model.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { hasCrashed } from '../model/actor-state.js';
import { Attempts } from '../model/attempts.js';
import type { ChartSource } from '../model/chart-events.js';
import { type Instance, pathsOf, type Scene, type Subject } from '../model/chart-scene.js';
import { type LastTaken, lastTaken } from '../model/last-taken.js';
import { isCoordinator } from '../model/tasks.js';
import type { App } from './app.js';
import { placeBadges } from './badges.js';
import type { Label } from './chart-drawings.js';
import { ChartViewer } from './chart-viewer.js';
import { button, h, setText } from './dom.js';
import {
  changesShown,
  drawMachineMarks,
  isOffered,
  type MachineMarks,
  machineMarksOf,
  pressArrow,
} from './machine-marks.js';
import { MemberLookup } from './member-lookup.js';
import { presentationOf } from './presentation.js';

const NO_CHART =
  'This trace has no statechart for the actor. Record the trace again to add it. If the machine ' +
  'is too large for a trace (about 100 states), draw it with "conclave charts".';

export class ChartSheet {
  readonly element: HTMLElement;
  readonly #app: App;
  readonly #title = h('b');
  readonly #last = h('span', { class: 'last' });
  readonly #down = h('span', { class: 'down' });
  readonly #viewer = new ChartViewer();
  readonly #lookup: MemberLookup;
  readonly #attempts = new Attempts();
  /** Switches between the task chart and the selected worker's or coordinator's own chart. */
  readonly #own = button('', () => {
    this.#showsOwnChart = !this.#showsOwnChart;
    this.#app.changed();
  });
  #showsOwnChart = false;
  #subject: Subject | undefined;
  #chart: ChartSource | undefined;
  #badges = 0;
  #drawn = '';

  /** `extra` is an additional button to show next to the caption. */
  constructor(app: App, extra?: HTMLElement) {
    this.#app = app;
    this.#own.hidden = true;
    this.#lookup = new MemberLookup(app);
    const viewer = this.#viewer;
    const hideTools = (): void => {
      viewer.tools.hidden = true;
    };
    hideTools();
    viewer.tools.append(button('×', hideTools, { 'aria-label': 'Close the chart tools' }));
    const tools = h('span', { class: 'tools' }, viewer.fullButton, extra);
    const words = h('span', { class: 'words' }, this.#title, this.#down, this.#last);
    this.element = h(
      'div',
      { class: 'chart-one' },
      h('p', { class: 'chart-caption' }, words, this.#own, tools),
      this.#lookup.element,
      viewer.tools,
      viewer.element,
    );
  }

  get isCropped(): boolean {
    return this.#viewer.isCropped;
  }

  showTools(): void {
    this.#viewer.tools.hidden = false;
  }

  /** Lays the chart out again at the next `draw`, for a new size of the sheet. */
  invalidate(): void {
    this.#badges = -1;
  }

  toggleDetails(): void {
    this.#viewer.toggleDetails();
  }

  reset(): void {
    this.#drawn = '';
    this.#showsOwnChart = false;
  }

  draw(subject: Subject): void {
    const scene = this.#sceneOf(subject);
    const { actors = [] } = scene;
    const { recording, position } = this.#app.player;
    const families = actors.filter((it) => recording.stateOf(it, position).members);
    this.#lookup.draw(
      families.find((it) => 'actor' in subject && it === subject.actor) ?? families[0],
    );
    this.drawScene(scene, machineMarksOf(this.#app, scene));
  }

  drawScene(scene: Scene, marks: MachineMarks): void {
    const { chart, title, instances, changes, actors = [] } = scene;
    const { recording, position } = this.#app.player;
    const badges = actors.length;
    // A running system repeats the charts of the children in each answer.
    const isSame = chart?.id === this.#chart?.id && chart?.text === this.#chart?.text;
    if (!isSame || badges !== this.#badges) this.#load(chart);
    this.#badges = badges;
    const down = instances
      .filter(({ name, value }) => value === null && hasCrashed(recording.stateOf(name, position)))
      .map(({ label }) => label);
    setText(this.#down, down.length === 0 ? '' : `down: ${down.join(', ')}`);
    const key = JSON.stringify([title, instances, changes[0], marks]);
    if (key === this.#drawn) return;
    this.#drawn = key;
    setText(this.#title, title);
    this.#mark(scene, marks);
    if (chart === undefined) {
      const isRunning = instances.some(({ value }) => value !== null);
      this.#viewer.showMessage(isRunning ? NO_CHART : '');
    }
  }

  #sceneOf(wanted: Subject): Scene {
    const { recording, position } = this.#app.player;
    const actor = wanted.type === 'task' ? wanted.actor : undefined;
    this.#own.hidden = actor === undefined;
    const owner = isCoordinator(actor ?? '') ? 'job' : 'worker';
    setText(this.#own, `${this.#showsOwnChart ? 'task' : owner} chart`);
    const isOwn = actor !== undefined && this.#showsOwnChart;
    this.#subject = isOwn ? { type: 'actor', actor, isSelected: true } : wanted;
    const coordinator = recording.actors.find(isCoordinator) ?? '';
    const attempts = actor === undefined ? [] : this.#attempts.at(recording, coordinator, position);
    const latest = attempts.findLast(({ worker }) => worker === actor);
    const { sceneOf } = presentationOf(this.#app);
    return sceneOf(this.#app.player, this.#subject, latest === undefined ? [] : [latest.task]);
  }

  #load(source: ChartSource | undefined): void {
    this.#chart = source;
    this.#drawn = '';
    setText(this.#last, '');
    try {
      if (source === undefined) this.#viewer.showMessage('');
      else {
        const chart = presentationOf(this.#app).chartOf(
          source,
          this.#app.player.recording,
          this.#viewer.element,
        );
        // The charts of a user's system share the pane's width by their sizes.
        this.element.style.setProperty(
          '--share',
          String(Math.sqrt(statesOf(chart.model.root).length)),
        );
        // The pane then checks whether the drawing fits.
        void this.#viewer.show(chart).then(() => this.#app.changed());
      }
    } catch (error) {
      this.#viewer.showMessage(`The chart cannot be drawn: ${messageOf(error)}`);
    }
  }

  #mark({ instances, changes, actors }: Scene, marks: MachineMarks): void {
    const selected = instances.filter(({ isSelected }) => isSelected);
    const shown = selected.length > 0 ? selected : instances;
    let taken: LastTaken | undefined;
    this.#viewer.mark({
      active: marks.member?.active ?? [...new Set(shown.flatMap(pathsOf))].filter(Boolean),
      showsAllActive: actors !== undefined,
      decorate: (drawing) => {
        placeBadges(drawing.svg, instances, (badge) => this.#selectBadge(badge));
        drawMachineMarks(drawing, marks);
        taken = lastTaken(drawing.overview, changesShown(marks, changes));
        setText(this.#last, taken.text);
        this.#last.title = taken.text;
      },
      isTaken: (label) => taken !== undefined && isTaken(label, taken),
      statusOf: (label) => (isOffered(marks, label) ? 'enabled' : undefined),
      press: (label) => pressArrow(this.#app, marks, label),
    });
  }

  #selectBadge({ name, path, child }: Instance): void {
    if (child !== undefined) this.#app.selectChild(child);
    if (path !== undefined) this.#lookup.list(name, path);
    if (this.#subject?.type === 'task') this.#app.select({ type: 'task', task: name });
    if (this.#subject?.type === 'actor') this.#app.select({ type: 'actor', actor: name });
  }
}

/** The full view has a label for each transition, and several of them may share an arrow. */
function isTaken({ element, arrows, transitions }: Label, taken: LastTaken): boolean {
  const hasArrow = arrows.some((it) => taken.arrows.includes(it));
  if (taken.transitions === undefined) return hasArrow;
  // A bare line of the full view is known only by its ends, so it may be another guard's.
  if (element.matches('path') && arrows.length > 1) return false;
  const isNamed = taken.transitions.some(({ source, index }) => {
    return transitions.some((it) => it.source === source && it.index === index);
  });
  return isNamed && (hasArrow || arrows.length === 0);
}
