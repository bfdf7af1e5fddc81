/**
 * The pictures of a job and of a store on threads. Threads report states and counters but no data,
 * so a task or a shard is one small cell.
 */
import type { ShardsOverview } from '../../../../machines/shards/overview.js';
import { Attempts } from '../model/attempts.js';
import { groupPrefix } from '../model/groups.js';
import { isOffline } from '../model/picture-text.js';
import { isCoordinator, tasksOf } from '../model/tasks.js';
import { operationRate } from '../model/throughput.js';
import type { App } from './app.js';
import { h } from './dom.js';
import { actorParts, stage } from './job-picture.js';
import { selects } from './picture-parts.js';
import { shardsOf } from './shard-actions.js';
import { groupHead, groupPart, MEANINGS, shardKey } from './store-picture.js';
import { loadLabel } from './traffic-layer.js';

/** A group draws at most this many shards, and counts the others. The Shards tab lists all. */
const CELLS_MAX = 32;
/** More groups take several rows, and arrows to them would cross the first row. */
const COLUMNS_MAX = 3;

export function liveJobPicture(app: App): HTMLElement {
  const { recording, position } = app.player;
  const coordinator = recording.actors.find(isCoordinator) ?? '';
  const tasks = tasksOf(recording.stateOf(coordinator, position).snapshot);
  if (tasks.length === 0) return h('p', { class: 'no-job' }, 'No job is running.');
  const attempts = new Attempts().at(recording, coordinator, position);
  const retried = new Set(attempts.filter(({ end }) => end === 'lost').map(({ task }) => task));
  const cellsOf = (kind: string): HTMLElement => {
    const cells = tasks
      .filter(({ name }) => name.startsWith(kind))
      .map(({ name, value }, at) => {
        const look = `cell ${value} ${retried.has(name) ? 'retried' : ''}`;
        const choice = selects(app, { type: 'task', task: name });
        return h(
          'button',
          { class: look, 'data-id': name, title: `${name}: ${value}`, ...choice },
          `${at}`,
        );
      });
    return h(
      'div',
      { class: `cells ${kind}`, 'data-id': kind, 'data-to': kind === 'map' && 'reduce' },
      ...cells,
    );
  };
  const key = ['idle', 'running', 'done', 'retried'].map((it) =>
    h('span', {}, h('i', { class: `cell ${it}` }), it),
  );
  return h(
    'div',
    { class: 'job' },
    ...actorParts(
      app,
      attempts.filter(({ end }) => end === null).map(({ worker }) => worker),
    ),
    ...stage('maps', 'map tasks', [cellsOf('map')]),
    ...stage('reduces', 'reduce tasks', [cellsOf('reduce')]),
    h('p', { class: 'shard-key' }, ...key),
  );
}

export function liveStorePicture(app: App): HTMLElement {
  const { player } = app;
  const overview = shardsOf(app);
  if (overview === undefined) return h('div');
  const { groups, newest } = overview;
  const rates = groups.map(({ servers }) => operationRate(player, servers));
  const parts = groups.map((group, at) => {
    const load = h('small', { class: 'rate' }, loadLabel(rates[at] ?? 0));
    return groupPart(app, overview, group, [shardCells(app, overview, group.gid), load]);
  });
  const used = groups.filter((_, at) => rates[at] !== 0 && groups.length <= COLUMNS_MAX);
  const links = {
    'data-to': used.map(({ gid }) => `group ${gid}`).join(),
    'data-arrow': 'request',
  };
  const total = loadLabel(rates.reduce((sum, it) => sum + it, 0));
  const controllers = player.recording.actors.filter((name) => groupPrefix(name) === 'c');
  return h(
    'div',
    { class: 'sharded threads', style: `--columns: ${Math.min(COLUMNS_MAX, groups.length)}` },
    h(
      'div',
      { class: 'top' },
      h('div', { class: 'card you', ...links }, h('b', {}, 'clients'), h('p', {}, total)),
      h(
        'div',
        { class: 'card controller' },
        groupHead(app, 'controller', controllers, `configuration ${newest}`),
      ),
    ),
    h('div', { class: 'groups' }, ...parts),
    shardKey(app),
  );
}

/** In a store with few shards, a shard has the same place in every group. */
function shardCells(app: App, { shards }: ShardsOverview, gid: number): HTMLElement {
  const cells = shards.map(({ shard, holders }) => {
    const holder = holders.find((it) => it.gid === gid);
    if (holder === undefined) return h('span');
    const { value } = holder;
    const meaning = isOffline(app.player, holder) ? 'offline' : MEANINGS[value];
    const id = `shard ${shard} in ${gid}`;
    const title = `Shard ${shard} in group ${gid}: ${meaning}`;
    return h(
      'button',
      { class: `copy ${value}`, 'data-id': id, title, ...selects(app, { type: 'shard', shard }) },
      `${shard}`,
    );
  });
  if (cells.length <= CELLS_MAX) return h('div', { class: 'cells' }, ...cells);
  const moving = cells.filter((it) => it.matches('.copy:not(.serving, .deleting)'));
  const held = [...moving, ...cells.filter((it) => it.matches('.serving'))];
  const more = held.length > CELLS_MAX && h('small', {}, `+${held.length - CELLS_MAX}`);
  return h('div', { class: 'cells many' }, ...held.slice(0, CELLS_MAX), more);
}
