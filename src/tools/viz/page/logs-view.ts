/** Shows each replica's log: entries by term, commit index, what is on disk, and snapshots. */
import { plural } from '../../../runtime/support/counts.js';
import { groupTitle, shortName } from '../model/groups.js';
import { keptLogOf, raftNodeOf, showsLog } from '../model/raft-node.js';
import { latestLeader } from '../model/reach.js';
import { loadedRaft } from '../model/scenarios.js';
import type { App, View } from './app.js';
import { termColour } from './colours.js';
import { h, s, set, setText } from './dom.js';
import { focusedGroup } from './focus.js';
import { HEAD, headOf, LAYERS, type LogRow, partsOf, sizesFor } from './log-rows.js';
import { SvgParts } from './svg-parts.js';

/** Browsers limit an element's width, so a long log is cut to between one and two such blocks. */
const BLOCK_ENTRIES = 50_000;
const NO_LOGS = 'No actor in this scenario has a Raft log.';
const NO_VIEW = 'Give your Raft a view() method to see its logs here.';
const IN_GO = 'No log is recognized in the persisted state yet. Messages show their entries.';

export class LogsView implements View {
  readonly #names = h('div', { class: 'log-names' });
  readonly #space = h('div', { class: 'log-space' });
  readonly #parts = new SvgParts(LAYERS);
  readonly #drawing: SVGSVGElement;
  readonly #scroller: HTMLElement;
  readonly #empty = h('p', { class: 'empty' });
  readonly #title: Element;
  /** The cached size of the pane. Reading it from the DOM would force a layout. */
  #size = { width: 400, height: 190 };
  #sizes = { cell: 0, row: 0 };
  #follows = true;
  /** The last scroll position set by code, to tell it apart from scrolling by the user. */
  #scrolledTo = -1;

  constructor(app: App, parent: HTMLElement) {
    this.#title = parent.querySelector('h2.of-logs') as Element;
    const onclick = (event: MouseEvent) => {
      const entry = (event.target as Element).closest<SVGElement>('[data-index]');
      const { actor, index } = entry?.dataset ?? {};
      if (actor !== undefined) app.select({ type: 'actor', actor, index: Number(index) });
    };
    this.#drawing = s('svg', { class: 'log-cells', role: 'img', onclick }, ...this.#parts.layers);
    this.#space.append(this.#drawing);
    this.#scroller = h(
      'div',
      {
        class: 'log-scroller',
        tabindex: 0,
        role: 'region',
        'aria-label': 'Log entries (scrollable)',
        onscroll: () => {
          const { scrollLeft, scrollWidth, clientWidth } = this.#scroller;
          if (Math.abs(scrollLeft - this.#scrolledTo) > 2) {
            this.#follows = scrollLeft + clientWidth >= scrollWidth - this.#sizes.cell;
          }
          app.changed();
        },
      },
      this.#space,
    );
    const logs = h('div', { class: 'logs' }, this.#names, this.#scroller);
    parent.append(logs, this.#empty);
    new ResizeObserver(() => {
      this.#size = { width: this.#scroller.clientWidth, height: logs.clientHeight - 14 };
      app.changed();
    }).observe(logs);
  }

  reset(app: App): void {
    this.#follows = true;
    this.drawThrottled(app);
  }

  drawThrottled(app: App): void {
    const { recording, position } = app.player;
    const { prefix, names } = focusedGroup(app);
    setText(this.#title, prefix === '' ? 'Logs' : `Logs of ${groupTitle(prefix)}`);
    const rows = names.flatMap((actor): LogRow[] => {
      const state = recording.stateOf(actor, position);
      const kept = keptLogOf(state);
      // A crash loses the commit index, but the entries stay committed.
      const { commitIndex = 0 } = raftNodeOf(state.snapshot ?? state.remains) ?? {};
      const node = kept && { ...kept, commitIndex };
      const wasRaft = node !== undefined || /n\d+(@|$)/.test(actor);
      return wasRaft ? [{ actor, node, isDown: state.snapshot === undefined }] : [];
    });
    const hasLogs = rows.some(({ node }) => showsLog(node));
    const noView = loadedRaft()?.isGo ? IN_GO : NO_VIEW;
    setText(this.#empty, rows.some(({ node }) => node?.own) ? noView : NO_LOGS);
    this.#empty.hidden = hasLogs;
    const logs = this.#scroller.parentElement as HTMLElement;
    logs.hidden = !hasLogs;
    logs.parentElement?.classList.toggle('no-raft', rows.length === 0);
    // On a phone, a story gives the logs only the height that their rows need.
    set(logs, 'style', `--rows: ${rows.length}`);
    if (!hasLogs) return;
    const end = Math.max(1, ...rows.map(({ node }) => node?.lastIndex ?? 0));
    const isStore = recording.dataAt(position) !== undefined;
    this.#sizes = sizesFor(this.#size, { rows: rows.length, entries: end, isStore });
    const { cell, row } = this.#sizes;
    const skipped = Math.max(0, Math.floor(end / BLOCK_ENTRIES) - 1) * BLOCK_ENTRIES;
    const width = (end - skipped + 1) * cell + 8;
    const height = HEAD + rows.length * row;
    set(this.#space, 'style', `width:${width}px;height:${height}px`);
    // A hidden pane cannot scroll. It shows the end of the logs when it returns.
    if (this.#scroller.clientWidth === 0) this.#follows = true;
    else if (this.#follows) {
      this.#scrolledTo = Math.max(0, width - this.#scroller.clientWidth);
      if (Math.abs(this.#scroller.scrollLeft - this.#scrolledTo) > 1) {
        this.#scroller.scrollLeft = this.#scrolledTo;
      }
    }
    set(this.#drawing, 'width', width);
    set(this.#drawing, 'height', height);
    this.#draw(app, rows, skipped, end);
  }

  #draw(app: App, rows: readonly LogRow[], skipped: number, end: number): void {
    const { scrollLeft, clientWidth } = this.#scroller;
    const { selection, player } = app;
    const { recording } = player;
    const { cell } = this.#sizes;
    const from = skipped + Math.max(1, Math.floor(scrollLeft / cell));
    const to = Math.min(end, skipped + Math.ceil((scrollLeft + clientWidth) / cell));
    const chosen = selection.type === 'actor' ? selection : undefined;
    const names = rows.map(({ actor }) => actor);
    const own = rows.find(({ actor, isDown }) => actor === chosen?.actor && !isDown)?.node;
    const leader = own?.role === 'leader' ? own : latestLeader(player, names);
    const shown = { recording, leader, chosen, broken: app.broken };
    const grid = { ...this.#sizes, from, to, skipped };
    // Update only the parts that changed. Redrawing a whole log would take a full frame.
    this.#parts.draw([
      ...headOf(grid),
      ...rows.flatMap((row, at) => partsOf(shown, row, at, grid)),
    ]);
    set(this.#drawing, 'aria-label', rows.map(textOf).join('; '));
    this.#drawNames(rows, chosen?.actor ?? '');
  }

  #drawNames(rows: readonly LogRow[], selected: string): void {
    if (this.#names.childElementCount !== rows.length) {
      this.#names.replaceChildren(...rows.map(() => h('span')));
    }
    for (const [at, { actor, node, isDown }] of rows.entries()) {
      const label = this.#names.children[at] as HTMLElement;
      setText(label, shortName(actor));
      const isLeader = node?.role === 'leader';
      const mood = `${isLeader ? ' leader' : ''}${isDown ? ' down' : ''}`;
      set(label, 'class', `log-name${mood}${actor === selected ? ' selected' : ''}`);
      set(label, 'style', `--c: ${termColour(node?.term ?? 0)}; height: ${this.#sizes.row}px`);
    }
  }
}

function textOf({ actor, node, isDown }: LogRow): string {
  if (node === undefined) return `${actor} is not running`;
  const log = `${actor}: ${plural(node.lastIndex, 'entry', 'entries')}`;
  return isDown
    ? `${log} on disk; the node is not running`
    : `${log}, ${node.commitIndex} committed`;
}
