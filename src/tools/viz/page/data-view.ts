/**
 * Shows a simulation's data as a table: the keys and values of each replica, or the word counts of
 * each MapReduce task. The table shares its pane with the space–time diagram.
 */
import type { DataRow } from '../../sim/scenario.js';
import { groupTitle } from '../model/groups.js';
import { isWorker } from '../model/tasks.js';
import type { App, View } from './app.js';
import { button, h, setText } from './dom.js';
import { focusedGroup, isKeyValueLab } from './focus.js';

/** A longer value is cut at its start, because an append changes its end. */
const VALUE_CHARS_MAX = 16;

interface DataTable {
  readonly title: string;
  /** The heading of the column for `DataRow.source`. */
  readonly source: string;
  readonly rows: readonly DataRow[];
  /** The newest data that a replica has had. A running replica's other values are marked. */
  readonly newest?: DataRow | undefined;
}

export class DataTableView implements View {
  readonly #pane: HTMLElement;
  readonly #title = h('h2', { class: 'of-data' });
  readonly #box = h('div', {
    class: 'data of-data',
    tabindex: 0,
    role: 'region',
    'aria-label': 'Data',
  });
  readonly #toggle: HTMLElement;
  #isShown = false;
  #drawn = '';

  constructor(app: App, pane: HTMLElement) {
    this.#pane = pane;
    const toggle = (): void => {
      this.#show({ isShown: !this.#isShown });
      app.changed();
    };
    this.#toggle = button('', toggle, { id: 'data-toggle' });
    pane.querySelector('h2')?.after(this.#title, this.#toggle);
    pane.append(this.#box);
  }

  reset(app: App): void {
    const { player } = app;
    const hasData = !isKeyValueLab(app) && player.recording.dataAt(player.position) !== undefined;
    this.#toggle.hidden = !hasData;
    this.#show({ isShown: hasData });
  }

  drawThrottled(app: App): void {
    if (!this.#isShown) return;
    const table = dataTableOf(app);
    const key = JSON.stringify(table);
    if (key === this.#drawn) return;
    this.#drawn = key;
    setText(this.#title, table.title);
    this.#box.replaceChildren(render(table));
  }

  #show({ isShown }: { readonly isShown: boolean }): void {
    this.#isShown = isShown;
    this.#pane.classList.toggle('shows-data', isShown);
    setText(this.#toggle, isShown ? 'space–time' : 'data');
  }
}

export function dataTableOf(app: App): DataTable {
  const { selection, player } = app;
  const { recording, position } = player;
  const all = recording.dataAt(position) ?? [];
  const isJob = recording.actors.some(isWorker);
  if (isJob) return { title: 'Words counted by each task', source: 'input', rows: all };
  const rowsOf = (names: readonly string[]) => all.filter(({ name }) => names.includes(name));
  if (selection.type === 'shard') {
    const { shard } = selection;
    const { shards = [], groups = [] } = recording.shardsAt(position) ?? {};
    const holders = groups.filter(({ gid }) => shards[shard]?.holders.some((it) => it.gid === gid));
    const rows = rowsOf(holders.flatMap(({ servers }) => servers)).map((row) => {
      return { ...row, cells: row.cells.filter((cell) => cell.shard === shard) };
    });
    return { title: `Keys and values of shard ${shard}`, source: 'applied', rows };
  }
  const { prefix, names } = focusedGroup(app);
  const rows = rowsOf(names);
  const newest = recording.newestDataAt(position, names);
  const title = `Keys and values${prefix === '' ? '' : ` of ${groupTitle(prefix)}`}`;
  return { title, source: 'applied', rows, newest };
}

function render({ source, rows, newest }: DataTable): HTMLElement {
  const byKey = new Map(rows.flatMap(({ cells }) => cells.map((cell) => [cell.key, cell])));
  const columns = [...byKey.values()].sort(
    (a, b) => (a.shard ?? 0) - (b.shard ?? 0) || a.key.localeCompare(b.key),
  );
  const heads = columns.map(({ key, shard }) => {
    return h('th', { scope: 'col' }, key, shard !== undefined && h('small', {}, ` shard ${shard}`));
  });
  const lines = rows.map((row) =>
    h(
      'tr',
      { 'data-name': row.name },
      h('th', { scope: 'row' }, row.name),
      h('td', { class: 'source', title: row.source }, row.source),
      ...columns.map(({ key }) => cellOf(key, row, newest ?? row)),
    ),
  );
  const empty = columns.length === 0 && h('td', { class: 'source' }, 'no data');
  const head = h(
    'tr',
    {},
    h('td'),
    h('th', { scope: 'col', class: 'source' }, source),
    ...heads,
    empty,
  );
  return h('table', {}, h('thead', {}, head), h('tbody', {}, ...lines));
}

function cellOf(key: string, row: DataRow, newest: DataRow): HTMLElement {
  const [value = '', latest = ''] = [row, newest].map(
    ({ cells }) => cells.find((cell) => cell.key === key)?.value,
  );
  const text = value.length > VALUE_CHARS_MAX ? `…${value.slice(1 - VALUE_CHARS_MAX)}` : value;
  if (value === latest || row.source === 'down') return h('td', { title: value }, text);
  return h('td', { class: 'differs', title: `${value} (outdated)` }, text);
}
