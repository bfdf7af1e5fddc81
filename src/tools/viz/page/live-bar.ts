/** The bar above a system on threads: its groups, its servers, and the latest election time. */
import { type Failover, failoverOf, isOutdated } from '../model/failover.js';
import {
  groupsOf,
  groupTitle,
  isJobActor,
  isReplicaOfStore,
  serverLabel,
} from '../model/groups.js';
import { LivePlayer } from '../model/live-player.js';
import { hasLeft, troubleText } from '../model/picture-text.js';
import type { App, View } from './app.js';
import { button, h, set, setText } from './dom.js';
import { actorsShown, focusedGroup, liveTabOf } from './focus.js';
import { remember, remembered } from './preferences.js';

/** The store's tab shows an election time for this long. */
const FAILOVER_MICROS = 10_000_000;

export class LiveBar implements View {
  readonly #groups = h('nav', { class: 'topics', 'aria-label': 'Raft groups' });
  readonly #servers = h('p', { class: 'servers' });
  readonly #failover = h('p', { class: 'failover', role: 'status' });
  readonly #element = h(
    'div',
    { class: 'live-bar', hidden: true },
    this.#groups,
    this.#servers,
    this.#failover,
  );
  #drawn = '';

  constructor(cluster: HTMLElement) {
    cluster.prepend(this.#element);
  }

  drawThrottled(app: App): void {
    const tab = liveTabOf(app);
    document.body.classList.toggle('on-threads', tab !== undefined);
    this.#element.hidden = tab === undefined || tab === 'job';
    if (this.#element.hidden) return;
    const { player } = app;
    const { actors, servers } = player.recording;
    const groups = [...groupsOf(actors.filter((name) => !isJobActor(name)))].filter(
      ([, names]) => !hasLeft(player, names),
    );
    const away = servers.names.filter((it) => servers.isUnreachable(it, player.position));
    const key = JSON.stringify([groups.map(([prefix]) => prefix), servers.names, away]);
    if (key !== this.#drawn) {
      this.#drawn = key;
      this.#groups.replaceChildren(
        ...groups.map(([it]) => button(groupTitle(it), () => app.showLive('raft', it))),
      );
      this.#servers.replaceChildren(...servers.names.map((it) => serverChip(it, away)));
    }
    this.#groups.hidden = tab !== 'raft' || groups.length < 2;
    for (const [at, [prefix, names]] of groups.entries()) {
      const choice = this.#groups.children[at] as Element;
      set(choice, 'aria-pressed', String(prefix === focusedGroup(app).prefix));
      set(choice, 'title', names.some(isReplicaOfStore) ? troubleText(player, names) : '');
    }
    const failovers = [...groupsOf(actorsShown(app)).values()].flatMap(
      (it) => failoverOf(player, it) ?? [],
    );
    const [latest] = failovers.sort((a, b) => b.position - a.position);
    const { position = 0, text = '' } = latest ?? {};
    const isRecent = player.time < player.recording.timeOf(position) + FAILOVER_MICROS;
    if (tab === 'raft') setText(this.#failover, latestFailover(app, latest));
    else setText(this.#failover, isRecent ? text : '');
  }
}

/** Stores the latest election time, because a reload or a full recording loses its events. */
function latestFailover(app: App, measured: Failover | undefined): string {
  const { player } = app;
  if (!(player instanceof LivePlayer) || player.line === undefined || !player.isAtEnd)
    return measured?.text ?? '';
  const { prefix, names } = focusedGroup(app);
  const key = `conclave-election ${player.header.seed} ${prefix}`;
  if (measured !== undefined) {
    remember(key, JSON.stringify(measured), 'sessionStorage');
    return measured.text;
  }
  const stored: Partial<Failover> = JSON.parse(remembered(key, 'sessionStorage') ?? '{}');
  return isOutdated(player, names, stored.term) ? '' : (stored.text ?? '');
}

function serverChip(server: string, away: readonly string[]): HTMLElement {
  const isAway = away.includes(server);
  const attributes = {
    class: `server ${isAway ? 'away' : ''}`,
    'data-server': server,
    title: server,
  };
  return h('span', attributes, `server ${serverLabel(server)}${isAway ? ' unreachable' : ''}`);
}
