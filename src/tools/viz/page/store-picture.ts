/** The example store: the client, the controller, and a column of shards for each group. */

import type {
  GroupOverview,
  ShardOverview,
  ShardsOverview,
} from '../../../../machines/shards/overview.js';
import type { ShardValue } from '../../../../machines/shards/shard.js';
import type { Hop, StorePicture } from '../../sim/pictures.js';
import { shortName } from '../model/groups.js';
import { faultOf, isOffline, membershipText, troubleText } from '../model/picture-text.js';
import { canCommit, nodeAt } from '../model/reach.js';
import type { App } from './app.js';
import { h } from './dom.js';
import { leaderOf } from './focus.js';
import { selects } from './picture-parts.js';
import { shardsOf } from './shard-actions.js';

/** Plain words for the states, which a lesson uses until it shows the chart. */
export const MEANINGS: Readonly<Record<ShardValue, string>> = {
  absent: '',
  pulling: 'copying',
  installing: 'copying',
  claiming: 'serving',
  serving: 'serving',
  offered: 'serving',
  frozen: 'frozen',
  deleting: 'data deleted',
};

const OUTCOMES: Readonly<Record<Hop['outcome'], string>> = {
  sent: '…',
  served: 'served',
  redirected: 'redirected',
  notReady: 'not ready',
  noReply: 'no leader replies',
};

/** A longer cart is cut at its start, because a write changes its end. */
const ITEMS_MAX = 4;

export function storePicture(app: App, picture: StorePicture): HTMLElement {
  const overview = shardsOf(app);
  if (overview === undefined) return h('div');
  const groups = overview.groups.map((group) => {
    const copies = overview.shards.map((shard) => shardPart(app, picture, shard, group));
    return groupPart(app, overview, group, copies);
  });
  return h(
    'div',
    { class: 'sharded', style: `--shards: ${overview.shards.length}` },
    h(
      'div',
      { class: 'top of-clients' },
      clientPart(picture, overview),
      controllerPart(app, overview),
    ),
    h('div', { class: 'groups' }, ...groups),
    shardKey(app),
  );
}

export function groupPart(
  app: App,
  overview: ShardsOverview,
  group: GroupOverview,
  content: readonly HTMLElement[],
): HTMLElement {
  const { gid, servers, isMember } = group;
  const look = `${isMember ? '' : 'outside'} ${canCommit(app.player, servers) ? '' : 'halted'}`;
  return h(
    'div',
    { class: `group ${look}`, 'data-id': `group ${gid}` },
    groupHead(app, `group ${gid}`, servers, membershipText(overview, group)),
    ...content,
  );
}

/** Explains the colours of the shards. */
export function shardKey(app: App): HTMLElement {
  const item = (value: ShardValue, concept: string, text: string) =>
    h('span', { class: `of-${concept}` }, h('i', { class: `copy ${value}` }), text);
  return h(
    'p',
    { class: 'shard-key' },
    item('serving', 'moves', 'serves requests'),
    item('installing', 'moves', 'incoming copy'),
    item('frozen', 'freezing', 'refuses requests'),
    // A simulation writes these words into the shard itself.
    app.simulated === undefined && item('deleting', 'freezing', MEANINGS.deleting),
  );
}

function clientPart(picture: StorePicture, { shards }: ShardsOverview): HTMLElement {
  const { clientConfiguration, learnedOwner, request } = picture;
  const nameOf = (gid: number) => (gid === 0 ? 'controller' : `group ${gid}`);
  const hops = (request?.hops ?? []).map(({ gid, outcome }) => {
    const text = gid === 0 && outcome === 'served' ? 'asked' : OUTCOMES[outcome];
    return h('span', { class: `hop ${gid === 0 ? '' : outcome}` }, `${nameOf(gid)}: ${text}`);
  });
  const last = request?.hops.at(-1);
  const isWaiting = request?.result === undefined;
  // The arrow of a finished request stays until its group stops serving the shard.
  const holder = request && shards[request.shard]?.holders.find(({ gid }) => gid === last?.gid);
  const hasArrow = isWaiting || (holder !== undefined && MEANINGS[holder.value] === 'serving');
  const links = {
    'data-id': 'you',
    'data-to': hasArrow && last && nameOf(last.gid),
    'data-arrow': `request ${isWaiting ? 'flowing' : ''}`,
  };
  const result = h('b', { class: isWaiting ? 'waiting' : 'done' }, request?.result ?? 'waiting');
  const known =
    learnedOwner === undefined
      ? `knows configuration ${clientConfiguration}`
      : `learned: shard ${request?.shard} in group ${learnedOwner}`;
  return h(
    'div',
    { class: 'card you', ...links },
    h('p', { class: 'head' }, h('b', {}, 'your client'), h('small', {}, known)),
    h('p', {}, ...(request ? [`${request.text}: `, result] : ['no request yet'])),
    h('p', { class: 'hops' }, ...hops),
  );
}

function controllerPart(app: App, { newest, groups, shards }: ShardsOverview): HTMLElement {
  const servers = app.player.recording.actors.filter((name) => /^c\d/.test(name));
  const lines = groups.flatMap(({ gid, isMember }) => {
    const owned = shards.filter(({ owner }) => owner === gid).map(({ shard }) => shard);
    const list = `${owned.length === 1 ? 'shard' : 'shards'} ${owned.join(' ')}`;
    return isMember ? h('p', {}, `group ${gid}: ${owned.length === 0 ? 'no shard' : list}`) : [];
  });
  return h(
    'div',
    { class: 'card controller', 'data-id': 'controller' },
    groupHead(app, 'controller', servers, `configuration ${newest}`),
    ...lines,
  );
}

/** A click on the title selects the leader. A selected or a live group shows its replicas. */
export function groupHead(
  app: App,
  title: string,
  servers: readonly string[],
  note: string,
): HTMLElement {
  const { selection, player } = app;
  const leader = leaderOf(app, servers);
  const trouble = troubleText(player, servers);
  const isOpen =
    app.simulated === undefined ||
    (selection.type === 'actor' && servers.includes(selection.actor));
  const choice = selects(app, { type: 'actor', actor: leader ?? servers[0] ?? '' });
  const replicas = (isOpen ? servers : []).map((actor) => {
    const fault = faultOf(player, actor);
    const attributes = { 'data-id': actor, ...selects(app, { type: 'actor', actor }) };
    const role = fault ?? nodeAt(player, actor)?.role ?? '…';
    const look = fault ? 'faulty' : role === 'leader' ? 'busy' : '';
    return h(
      'button',
      { class: `worker ${look}`, title: actor, ...attributes },
      shortName(actor),
      h('small', {}, role),
    );
  });
  return h(
    'div',
    {},
    h(
      'button',
      { class: 'head', 'data-id': `${title} head`, ...choice, 'aria-pressed': undefined },
      h('b', {}, title),
      h('small', { class: trouble && 'trouble' }, trouble || note),
    ),
    isOpen && h('div', { class: 'replicas' }, ...replicas),
  );
}

function shardPart(
  app: App,
  picture: StorePicture,
  { shard, holders }: ShardOverview,
  { gid }: GroupOverview,
) {
  const holder = holders.find((it) => it.gid === gid);
  if (holder === undefined) return h('span');
  const { value, context } = holder;
  const pairsIn = (group: number) =>
    picture.copies.find((it) => it.gid === group && it.shard === shard)?.pairs ?? [];
  const isIncoming = MEANINGS[value] === 'copying';
  const carts = pairsIn(gid).map(([key, items]) => {
    const list = items.split(' ');
    const original = isIncoming ? new Map(pairsIn(context.peer)).get(key) : undefined;
    const lacking = original?.split(' ').slice(list.length) ?? [];
    const what = lacking.length === 1 ? lacking[0] : `${lacking.length} items`;
    return h(
      'span',
      { class: 'cart', 'data-id': `${key} ${gid}`, 'data-from': `${key} ${context.peer}` },
      h('b', {}, key),
      `${list.length > ITEMS_MAX ? ' …' : ' '}${list.slice(-ITEMS_MAX).join(' ')}`,
      lacking.length > 0 && h('span', { class: 'lacking' }, `${what} not copied`),
    );
  });
  const links = {
    'data-id': `shard ${shard} in ${gid}`,
    'data-to': (value === 'offered' || value === 'frozen') && `shard ${shard} in ${context.peer}`,
    'data-arrow': 'move flowing',
  };
  // A copy stays in the state `deleting` long after its data is gone.
  const word = app.story?.hides('chart') || value === 'deleting' ? MEANINGS[value] : value;
  const state = word === 'serving' && isOffline(app.player, holder) ? 'offline' : word;
  return h(
    'button',
    { class: `copy ${value}`, ...links, ...selects(app, { type: 'shard', shard }) },
    h('span', { class: 'head' }, h('b', {}, `shard ${shard}`), h('small', {}, state)),
    ...carts,
  );
}
