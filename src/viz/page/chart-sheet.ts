/**
 * Shows one statechart as `conclave charts` draws it. It highlights an actor's active states and
 * latest transition, and shows a badge for every actor that runs the same chart.
 */

import type { ShardsOverview } from '../../../machines/shards/overview.js';
import { statePaths, stateText } from '../model/describe.js';
import { isRaftValue, raftNodeOf } from '../model/raft-node.js';
import type { ActorState } from '../model/recording.js';
import { takenOf } from '../model/taken-edges.js';
import type { App } from './app.js';
import { placeBadges } from './badges.js';
import { button, h, setText } from './dom.js';

/** The actor or shard whose chart is shown. */
export type Subject =
  | { readonly type: 'actor'; readonly actor: string }
  | { readonly type: 'shard'; readonly shard: number };

export class ChartSheet {
  readonly element: HTMLElement;
  readonly #caption = h('span', { class: 'words', 'aria-live': 'off' });
  readonly #sheet = h('div', {
    class: 'chart-sheet',
    tabindex: 0,
    role: 'region',
    'aria-label': 'Statechart (scrollable)',
  });
  #chart = '';
  #drawn = '';
  /** The last scroll position set by code. Automatic scrolling stops if the user moves away. */
  #scrolledTo = 0;
  /**
   * The state that was last scrolled into view. It is not scrolled to again, because scrolling
   * forces a browser layout.
   */
  #revealed = '';

  /** The zoom factor. Undefined fits the chart to the width of the pane. */
  #zoom: number | undefined;

  /** `own` is an extra button to show next to the caption. */
  constructor(own: HTMLElement) {
    const zoom = (label: string, words: string, run: () => void) =>
      button(label, run, { 'aria-label': words, title: words });
    const head = h(
      'p',
      { class: 'chart-caption' },
      this.#caption,
      h(
        'span',
        { class: 'tools' },
        zoom('−', 'Zoom the chart out', () => this.#scale((this.#zoom ?? this.#fitting()) / 1.3)),
        zoom('+', 'Zoom the chart in', () => this.#scale((this.#zoom ?? this.#fitting()) * 1.3)),
        zoom('fit', 'Fit the whole chart', () => {
          this.#sheet.scrollTo(0, 0);
          this.#scale(this.#whole());
        }),
        own,
      ),
    );
    this.element = h('div', { class: 'chart-one' }, head, this.#sheet);
  }

  reset(): void {
    this.#drawn = '';
  }

  draw(app: App, subject: Subject): void {
    const { recording, position } = app.player;
    const shards = recording.shardsAt(position);
    if (subject.type === 'shard') {
      if (shards !== undefined) this.#drawShard(shards, subject.shard);
      return;
    }
    const { actor } = subject;
    const state = recording.stateOf(actor, position);
    const chart = chartOf(actor, state);
    if (chart !== undefined && chart !== this.#chart) this.#put(chart);
    if (chart === undefined && state.status !== 'down') this.#put('');
    const others = recording.actors
      .map((name) => ({ name, state: recording.stateOf(name, position) }))
      .filter((it) => chartOf(it.name, it.state) === this.#chart && it.state.value !== null);
    const key = JSON.stringify([
      actor,
      state.last,
      state.value,
      state.status,
      others.map((it) => [it.name, it.state.value, raftNodeOf(it.state.snapshot)?.term]),
    ]);
    if (key === this.#drawn) return;
    this.#drawn = key;
    setText(this.#caption, captionOf(actor, state));
    this.#light(state);
    this.#reveal(`${chart} ${JSON.stringify(state.value)}`);
    const badges = others.map(({ name, state }) => {
      return { name, value: state.value, term: raftNodeOf(state.snapshot)?.term ?? 0 };
    });
    placeBadges(this.#sheet, badges, actor);
  }

  /** Each group has its own state for a shard. All of them are shown in one chart. */
  #drawShard({ groups, shards }: ShardsOverview, shard: number): void {
    if (this.#chart !== 'shard') this.#put('shard');
    const holders = shards[shard]?.holders ?? [];
    const all = groups.map(({ gid }) => {
      return {
        name: `g${gid}`,
        term: gid,
        value: holders.find((it) => it.gid === gid)?.value ?? 'absent',
      };
    });
    const key = JSON.stringify([shard, all]);
    if (key === this.#drawn) return;
    this.#drawn = key;
    const words = all.map(({ name, value }) => `${name} ${value}`).join(', ');
    setText(this.#caption, `shard ${shard} in each group: ${words}`);
    const lit = new Set<string>(
      all.map(({ value }) => value).filter((value) => value !== 'absent'),
    );
    for (const group of this.#sheet.querySelectorAll<SVGGElement>('g.state')) {
      group.classList.toggle('active', lit.has(group.dataset['state'] ?? ''));
    }
    placeBadges(this.#sheet, all, '');
  }

  get #drawings(): readonly SVGSVGElement[] {
    return [...this.#sheet.querySelectorAll<SVGSVGElement>(':scope > svg')];
  }

  /** Returns the zoom factor at which the chart currently fits the width of the pane. */
  #fitting(): number {
    const [first] = this.#drawings;
    return first === undefined ? 1 : first.clientWidth / first.viewBox.baseVal.width;
  }

  /** Returns the zoom factor at which the largest region is fully visible. */
  #whole(): number {
    const sizes = this.#drawings.map(({ viewBox }) => viewBox.baseVal);
    const { clientWidth, clientHeight } = this.#sheet;
    const width = Math.max(1, ...sizes.map((it) => it.width));
    const height = Math.max(1, ...sizes.map((it) => it.height));
    return Math.min((clientWidth - 24) / width, (clientHeight - 14) / height);
  }

  #scale(zoom: number): void {
    this.#zoom = Math.min(3, Math.max(0.15, zoom));
    for (const drawing of this.#drawings) {
      const { width, height } = drawing.viewBox.baseVal;
      drawing.style.maxWidth = 'none';
      drawing.style.width = `${width * this.#zoom}px`;
      drawing.style.height = `${height * this.#zoom}px`;
    }
    this.#revealed = '';
    this.#scrolledTo = this.#sheet.scrollTop;
    this.#drawn = '';
  }

  #put(chart: string): void {
    this.#chart = chart;
    this.#drawn = '';
    const template = document.querySelector<HTMLTemplateElement>(`template[data-chart="${chart}"]`);
    this.#sheet.replaceChildren(...(template === null ? [] : [template.content.cloneNode(true)]));
    this.#sheet.scrollTop = 0;
    this.#scrolledTo = 0;
    this.#revealed = '';
    if (this.#zoom !== undefined) this.#scale(this.#zoom);
  }

  /** Scrolls the first active state into view. */
  #reveal(place: string): void {
    if (place === this.#revealed) return;
    this.#revealed = place;
    const sheet = this.#sheet;
    if (Math.abs(sheet.scrollTop - this.#scrolledTo) > 2) return;
    const state = sheet.querySelector('g.state.atomic.active')?.getBoundingClientRect();
    const frame = sheet.getBoundingClientRect();
    if (state === undefined || (state.top >= frame.top && state.bottom <= frame.bottom)) return;
    sheet.scrollTop += state.top - frame.top - (frame.height - state.height) / 2;
    this.#scrolledTo = sheet.scrollTop;
  }

  #light({ value, last }: ActorState): void {
    const active = new Set(statePaths(value));
    for (const group of this.#sheet.querySelectorAll<SVGGElement>('g.state')) {
      group.classList.toggle('active', active.has(group.dataset['state'] ?? '-'));
    }
    const edges = [...this.#sheet.querySelectorAll<SVGElement>('.label')].map((label) => {
      const { from = '', to = '' } = label.dataset;
      const lines = [...label.querySelectorAll('text')].map((line) => line.textContent);
      return { from, to, words: lines.join(' ') };
    });
    const taken = last === undefined ? [] : takenOf(edges, { ...last, to: value });
    for (const edge of this.#sheet.querySelectorAll<SVGElement>('.edge, .label')) {
      const { from, to } = edge.dataset;
      edge.classList.toggle(
        'taken',
        taken.some((it) => it.from === from && it.to === to),
      );
    }
  }
}

function chartOf(actor: string, { snapshot, value }: ActorState): string | undefined {
  const id = (snapshot as { machine?: { id: string } } | undefined)?.machine?.id;
  if (id !== undefined) return id;
  if (isRaftValue(value)) return 'raft';
  if (actor.startsWith('mr-worker')) return 'mr-worker';
  return /^(mr-)?coordinator$/.test(actor) ? 'job' : undefined;
}

function captionOf(actor: string, { status, value, last }: ActorState): string {
  if (status === 'down') return `${actor} is down`;
  const now = value === null ? '' : stateText(value);
  if (last === undefined) return `${actor}: ${now}`;
  const before = last.from === null ? now : stateText(last.from);
  return `${actor}: ${now}${before === now ? '' : `, was ${before}`}; last event ${last.event}`;
}
