/** The Shards tab: a row per shard, a column per group, and each shard's write rate. */
import type { ShardOverview, ShardsOverview } from '../../../../machines/shards/overview.js';
import type { ShardValue } from '../../../../machines/shards/shard.js';
import { isOffline } from '../model/picture-text.js';
import { canCommit } from '../model/reach.js';
import type { App, View } from './app.js';
import { h } from './dom.js';

/** The window over which the write rate is averaged. */
const LOAD_MICROS = 5_000_000;

const WORDS: Readonly<Record<ShardValue, string>> = {
  absent: '',
  pulling: 'pulling',
  installing: 'installing',
  claiming: 'serving, taking over',
  serving: 'serving',
  offered: 'serving, handing over',
  frozen: 'frozen',
  deleting: 'data deleted',
};

export class ShardsView implements View {
  readonly #element = h('div', { class: 'inspector shards' });
  readonly #tab: HTMLElement;
  #drawn = '';

  constructor(parent: HTMLElement, tab: HTMLElement) {
    this.#tab = tab;
    parent.append(this.#element);
  }

  reset(app: App): void {
    this.#drawn = '';
    const { recording } = app.player;
    const hasShards = recording.shardsAt(recording.length) !== undefined;
    if (!hasShards && this.#tab.getAttribute('aria-selected') === 'true') {
      this.#tab.parentElement?.querySelector<HTMLElement>('[role="tab"]')?.click();
    }
    this.#tab.hidden = !hasShards;
  }

  drawThrottled(app: App): void {
    if (this.#element.closest('[hidden]') !== null) return;
    const { recording, position, time } = app.player;
    const overview = recording.shardsAt(position);
    if (overview === undefined) return;
    const before = recording.shardsAt(recording.positionAt(time - LOAD_MICROS));
    const seconds = Math.min(LOAD_MICROS, Math.max(1, time)) / 1_000_000;
    const loads = overview.shards.map(({ writes }, shard) => {
      return (writes - (before?.shards[shard]?.writes ?? 0)) / seconds;
    });
    const selected = app.selection.type === 'shard' ? app.selection.shard : -1;
    const halted = overview.groups.map(({ servers }) => !canCommit(app.player, servers));
    const key = JSON.stringify([overview, loads, selected, halted]);
    if (key === this.#drawn) return;
    this.#drawn = key;
    const focused = this.#element.contains(document.activeElement);
    this.#element.replaceChildren(...contentOf(app, overview, loads, selected));
    if (focused) this.#element.querySelector<HTMLElement>('.selected button')?.focus();
  }
}

function contentOf(
  app: App,
  { newest, complete, groups, shards }: ShardsOverview,
  loads: readonly number[],
  selected: number,
): HTMLElement[] {
  const state = complete === newest ? ' is in effect' : ' is pending';
  const max = Math.max(1, ...loads);
  const heads = groups.map(({ gid, isMember }) =>
    h('th', { scope: 'col', class: isMember ? '' : 'outside' }, `group ${gid}`),
  );
  const rows = shards.map((it) => {
    const choose = () => app.select({ type: 'shard', shard: it.shard });
    return h(
      'tr',
      { class: it.shard === selected ? 'selected' : '', onclick: choose },
      h('th', { scope: 'row' }, h('button', { type: 'button' }, `shard ${it.shard}`)),
      ...groups.map(({ gid }) => cell(app, it, gid)),
      h(
        'td',
        { class: 'load' },
        h('i', { style: `width:${((loads[it.shard] ?? 0) / max) * 46}px` }),
        (loads[it.shard] ?? 0).toFixed(1),
      ),
    );
  });
  return [
    h('p', {}, `Configuration ${newest}${state}.`),
    h(
      'table',
      {},
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          h('td'),
          ...heads,
          h('th', { scope: 'col' }, app.simulated ? 'writes/s' : 'ops/s'),
        ),
      ),
      h('tbody', {}, ...rows),
    ),
  ];
}

function cell(app: App, { holders, owner }: ShardOverview, gid: number): HTMLElement {
  const holder = holders.find((it) => it.gid === gid);
  if (holder === undefined) return h('td', {}, owner === gid ? 'owner' : '');
  if (isOffline(app.player, holder)) return h('td', {}, 'offline');
  const { value, context } = holder;
  const chunks = value === 'installing' ? `, ${context.chunks} chunks` : '';
  return h('td', {}, h('span', { class: `shard-state ${value}` }, `${WORDS[value]}${chunks}`));
}
