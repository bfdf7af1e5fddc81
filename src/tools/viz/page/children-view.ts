/** Lists the children of an actor or a member under its chart, and shows the chart of one. */
import { activePaths } from '../../../runtime/chart-model/paths.js';
import { leavesOf } from '../../../runtime/xstate/snapshots.js';
import { memberAddress } from '../../../services/system/messaging/addresses.js';
import type { ChildList, ChildState } from '../live/child-states.js';
import { childScene } from '../model/chart-scene.js';
import { fieldsOf, statesText } from '../model/system-text.js';
import type { App } from './app.js';
import { ChartSheet } from './chart-sheet.js';
import { h, set, setText } from './dom.js';
import { InstanceLine } from './instance-line.js';
import { instanceOf, timerMarksOf } from './machine-marks.js';
import { takesEvents } from './system-actions.js';

const ENDS = { done: 'finished', error: 'threw', stopped: 'stopped' } as const;

export class ChildrenView {
  readonly element: HTMLElement;
  readonly sheet: ChartSheet;
  readonly #app: App;
  readonly #heading = h('h3');
  readonly #rows = h('div', { class: 'child-rows' });
  readonly #note = h('p', { class: 'child-note' });
  readonly #line = new InstanceLine();

  constructor(app: App) {
    this.#app = app;
    this.sheet = new ChartSheet(app);
    this.sheet.element.firstElementChild?.after(
      h('p', { class: 'member-lookup' }, this.#line.element),
    );
    this.element = h(
      'section',
      { class: 'children', 'aria-label': 'Children' },
      h('div', { class: 'child-list' }, this.#heading, this.#rows),
      this.#note,
      this.sheet.element,
    );
  }

  /**
   * Returns the first of these actors that has had children. The section then stays, so that the
   * charts keep their size while children come and go.
   */
  ownerAmong(actors: readonly string[]): string | undefined {
    const { parents } = this.#app.player.recording;
    const owner = actors.find((it) => parents.has(it));
    // The children of a running system may have started before the trace.
    const [first = ''] = actors;
    if (first !== '' && !parents.has(first) && instanceOf(this.#app, first)?.children) {
      parents.add(first);
      this.#app.changed();
    }
    return this.#app.reader && owner;
  }

  draw(actor: string): void {
    const { player, reader, memberKeys, selectedChild, simulated } = this.#app;
    const isFamily = player.recording.stateOf(actor, player.position).members !== undefined;
    const key = memberKeys.get(actor);
    const address = key === undefined ? actor : memberAddress(actor, key);
    const state = isFamily && key === undefined ? undefined : reader?.read(actor, key);
    const list = typeof state === 'object' ? state.children : undefined;
    const all = list?.all ?? [];
    const machines = all.filter(({ chart }) => chart !== undefined);
    const shown =
      all.find(({ path }) => path === selectedChild) ??
      machines.find(({ status }) => status === 'running') ??
      machines[0] ??
      all[0];
    const isPresent = simulated === undefined && !player.isAtEnd;
    setText(this.#heading, `Children of ${address}${isPresent ? ' (now)' : ''}`);
    this.#drawRows(all, shown);
    const hasChart = shown?.chart !== undefined;
    this.sheet.element.hidden = !hasChart;
    this.#note.hidden = hasChart;
    if (list !== undefined && shown !== undefined)
      this.#drawChild({ actor, key, address }, list, shown);
    else if (state === undefined) setText(this.#note, 'Select a member to see its children.');
    else setText(this.#note, typeof state === 'string' ? state : `${address} has no children now.`);
  }

  /** The rows keep their elements, so that a change of state does not swallow a click. */
  #drawRows(all: readonly ChildState[], shown: ChildState | undefined): void {
    const rows = this.#rows.children;
    while (rows.length > all.length) rows[all.length]?.remove();
    for (const [at, child] of all.entries()) {
      const row = rows[at] ?? this.#rows.appendChild(this.#newRow());
      const [name, state] = row.children as unknown as [Element, Element];
      set(row, 'data-child', child.path);
      set(row, 'class', child.status);
      set(row, 'style', `--depth: ${child.depth}`);
      set(row, 'aria-pressed', String(child === shown));
      set(row, 'title', `${child.path}: ${childText(child)}`);
      setText(name, child.name);
      setText(state, childText(child));
    }
  }

  #newRow(): HTMLElement {
    const onclick = (): void => this.#app.selectChild(row.dataset['child']);
    const row: HTMLElement = h('button', { type: 'button', onclick }, h('b'), h('span'));
    return row;
  }

  #drawChild(
    owner: { readonly actor: string; readonly key: string | undefined; readonly address: string },
    list: ChildList,
    shown: ChildState,
  ): void {
    const app = this.#app;
    const { actor, key } = owner;
    const { path, status, value } = shown;
    const state = app.reader?.read(actor, key, path) ?? '';
    const scene = childScene(app.player, owner, list, shown);
    const { chart } = scene;
    if (chart === undefined) {
      const fields = fieldsOf(Object(state).context).map((it) => it.join(' '));
      setText(this.#note, `${path} has no chart. ${fields.join(', ')}`);
      return;
    }
    this.#line.draw(state);
    const receiver = {
      actor,
      child: { key: key ?? '', path, chart },
      listening: ['', ...activePaths(value)],
    };
    this.sheet.drawScene(scene, {
      receivers: status === 'running' && takesEvents(app) ? [receiver] : [],
      timers: timerMarksOf(typeof state === 'string' ? undefined : state),
      unreached: [],
    });
  }
}

function childText({ status, value }: ChildState): string {
  const states = leavesOf(value).length > 0 ? statesText(value) : undefined;
  if (status === 'running') return states ?? 'active';
  return states === undefined ? ENDS[status] : `${ENDS[status]} in ${states}`;
}
