/** Draws the cluster: nodes and their roles, links and their faults, and messages in flight. */

import type { Size } from '../../charts/geometry.js';
import type { Flight } from '../model/flights.js';
import { isLostAtOnce, isRare } from '../model/flights.js';
import { shortName } from '../model/groups.js';
import { familyOf, textOf } from '../model/message-text.js';
import { abbreviate } from '../model/system-text.js';
import { operationRate } from '../model/throughput.js';
import type { Traffic } from '../model/traffic.js';
import { obstacleOf } from '../model/waiting-messages.js';
import type { App, View } from './app.js';
import { layoutLiveGroup, type Place } from './cluster-layout.js';
import { familyColour, HOLLOW, LOST_SHAPE, SHAPES, termColour } from './colours.js';
import { h, s, set, setText } from './dom.js';
import { ALL_CLIENTS, actorsShown, leaderOf, liveTabOf } from './focus.js';
import { Islands } from './islands.js';
import { LabelSpace } from './label-space.js';
import { LinkLayer, pointOn, routeOf } from './link-layer.js';
import { markerText, queuesAt } from './message-queues.js';
import { pictureTypeOf } from './picture-view.js';
import { type ActorFigure, presentationOf } from './presentation.js';
import { textWidth } from './text-width.js';
import { bandOf, inflowOf, loadLabel, trafficShown } from './traffic-layer.js';

const NOWHERE: Place = { x: 0, y: 0, radius: 0, lines: 1 };
/** Maximum number of messages drawn. More would be unreadable. */
const MESSAGES_MAX = 250;
/** Only the newest events of a user's system get a label, which has at most this many letters. */
const LABELS = { count: 40, letters: 24 };
/** The sideways offset that keeps the two directions of a link apart. */
const LANE = 6;
/** The distance from a node at which a message starts and ends. */
const MARGIN = 4;
/** The same for cards, as a share of the link. It separates messages that leave at once. */
const CARD_MARGIN = 0.12;
/** The summary of the traffic is renewed at this interval. */
const TRAFFIC_MICROS = 250_000;
/** In a larger pane, a lesson magnifies its few nodes. */
const LESSON_SIZE: Size = { width: 480, height: 330 };

export class ClusterView implements View {
  readonly #root: SVGSVGElement;
  readonly #links = new LinkLayer();
  readonly #nodes = s('g');
  readonly #messages = s('g', { class: 'messages' });
  readonly #trafficLayer = s('g', { class: 'traffic' });
  /** Set while the system is too busy to draw each message. */
  #traffic: Traffic | undefined;
  readonly #islands = new Islands();
  /** The rate in the box of a live group's clients. */
  readonly #load = s('text', { y: 13 });
  #places: ReadonlyMap<string, Place> = new Map();
  readonly #figures = new Map<string, ActorFigure>();
  #pool: SVGGElement[] = [];
  #flights: readonly Flight[] = [];
  #trafficKey = '';
  #names = '';
  /** The cached size of the drawing. Reading it from the DOM would force a layout. */
  #size = { width: 600, height: 400 };
  /** The size of the layout, which scrolls if its cards do not fit the pane. */
  #drawnSize: Size = this.#size;

  constructor(app: App, parent: HTMLElement) {
    this.#root = s(
      'svg',
      {
        class: 'cluster',
        role: 'group',
        'aria-label': 'The cluster: nodes, links and messages',
        onclick: () => app.select({ type: 'none' }),
      },
      this.#islands.element,
      this.#links.element,
      this.#trafficLayer,
      // Messages go below the nodes, so that labels stay readable.
      this.#messages,
      this.#nodes,
      this.#islands.titles,
    );
    // The frame has a box only around cards, whose drawing may be taller than the pane.
    const frame = h('div', { class: 'cluster-frame' }, this.#root);
    parent.append(frame);
    const observer = new ResizeObserver(() => {
      const { clientWidth: width, clientHeight: height } =
        frame.clientWidth > 0 ? frame : this.#root;
      if (width === 0 || height === 0) return;
      this.#size = { width, height };
      this.#names = '';
      app.changed();
    });
    for (const element of [frame, this.#root]) observer.observe(element);
  }

  reset(app: App): void {
    this.#root.classList.remove('one-group');
    this.#names = '';
    this.draw(app);
  }

  draw(app: App): void {
    if (pictureTypeOf(app) !== undefined) return;
    const { player } = app;
    const { recording, position } = player;
    const actors = actorsShown(app);
    const presentation = presentationOf(app);
    // The size of a card depends on the states of the charts, which arrive later on threads.
    const charts = actors.filter((it) => recording.chartOf(it)).length;
    const names = [
      actors,
      recording.endpoints,
      presentation.bodyClass,
      charts,
      liveTabOf(app),
    ].join('|');
    const isNew = names !== this.#names;
    const focused = isNew ? placeOf(document.activeElement) : undefined;
    this.#names = names;
    if (isNew) this.#arrange(app);
    const links = recording.linksAt(position);
    this.#islands.draw(app);
    this.#links.draw(app, links, presentation.linksInUse(player));
    this.#drawTraffic(app);
    for (const [actor, figure] of this.#figures)
      figure.draw(app, recording.stateOf(actor, position), inflowOf(this.#traffic, actor));
    this.#drawMessages(app);
    // The drawing was rebuilt for a new actor. Restore the keyboard focus.
    if (focused !== undefined) this.#root.querySelector<SVGElement>(focused)?.focus();
  }

  drawThrottled({ player: { recording, position } }: App): void {
    for (const [actor, it] of this.#figures) it.drawState?.(recording.stateOf(actor, position));
  }

  #drawTraffic(app: App): void {
    const key = `${Math.floor(app.player.time / TRAFFIC_MICROS)} ${app.isPlaying}`;
    if (key === this.#trafficKey) return;
    this.#trafficKey = key;
    this.#traffic = trafficShown(app);
    let links = this.#traffic?.links ?? [];
    if (this.#places.has(ALL_CLIENTS)) {
      const rate = operationRate(app.player, actorsShown(app));
      const to = leaderOf(app, actorsShown(app));
      setText(this.#load, loadLabel(rate));
      // The sampled messages would make the other bands flicker.
      links = links.filter(({ entries }) => entries > 0);
      if (rate > 0 && to !== undefined) links = [...links, { from: ALL_CLIENTS, to, entries: 0 }];
    }
    this.#trafficLayer.replaceChildren(
      ...links.flatMap((link) => bandOf(link, this.#places, this.#drawnSize)),
    );
  }

  #arrange(app: App): void {
    const { recording } = app.player;
    const { endpoints } = recording;
    const presentation = presentationOf(app);
    const actors = actorsShown(app);
    const isLive = liveTabOf(app) !== undefined;
    const size = app.isLesson ? lessonSize(this.#size) : this.#size;
    const layout = isLive
      ? layoutLiveGroup(actors, ALL_CLIENTS, size)
      : presentation.layout(recording, size);
    const places = new Map(layout.places);
    for (const name of isLive ? endpoints : []) places.set(name, places.get(ALL_CLIENTS) as Place);
    this.#places = places;
    this.#trafficKey = '';
    set(this.#root, 'viewBox', `0 0 ${layout.width} ${layout.height}`);
    this.#drawnSize = layout;
    this.#root.style.setProperty('--drawn-height', `${layout.height}px`);
    this.#islands.arrange(layout);
    this.#root.classList.toggle('one-group', layout.islands.length === 0);
    this.#figures.clear();
    this.#nodes.replaceChildren();
    for (const [at, name] of actors.entries()) {
      const figure = new presentation.Figure(app, name, at + 1, this.#place(name));
      this.#figures.set(name, figure);
      this.#nodes.append(figure.element);
    }
    if (isLive) this.#nodes.append(loadFigure(this.#place(ALL_CLIENTS), this.#load));
    for (const name of isLive ? [] : endpoints) {
      const place = this.#place(name);
      const here = endpoints.filter(
        (it) => this.#place(it).x === place.x && this.#place(it).y === place.y,
      );
      const label = here.length > 1 ? `${here.length} clients` : name;
      if (name === here[0]) this.#nodes.append(clientFigure(label, place));
    }
    const islandOf = (name: string) =>
      layout.islands.findIndex(({ names }) => names.includes(name));
    this.#links.arrange(actors, (a, b) => ({
      route: routeOf(this.#place(a), this.#place(b), layout),
      isAcross: islandOf(a) !== islandOf(b),
    }));
  }

  #drawMessages(app: App): void {
    const { player } = app;
    const selected = app.selection.type === 'message' ? app.selection.flight : undefined;
    const queues = queuesAt(player, selected);
    const moving = player.flightsShown(MESSAGES_MAX).filter((it) => !obstacleOf(player, it));
    const flights = this.#traffic === undefined ? moving : moving.filter(isRare);
    this.#flights = [...queues.keys(), ...flights].filter(
      ({ from, to }) => this.#places.has(from) && this.#places.has(to),
    );
    const points = this.#flights.map((it) => {
      return this.#where(it, queues.get(it)?.share ?? player.progressOf(it));
    });
    const space = new LabelSpace(this.#places.values(), points, this.#drawnSize);
    for (const [at, flight] of this.#flights.entries()) {
      const figure = this.#pool[at] ?? this.#newFigure(app, at);
      const family = familyOf(flight);
      const { x, y, opacity } = points[at] as (typeof points)[number];
      const isLost = isLostAtOnce(flight);
      const queue = queues.get(flight);
      set(figure, 'transform', `translate(${x.toFixed(1)} ${y.toFixed(1)})`);
      set(figure, 'opacity', opacity.toFixed(2));
      const mood = `${isLost ? ' lost' : ''}${flight === selected ? ' selected' : ''}`;
      set(figure, 'class', `message ${queue || HOLLOW.has(family) ? 'hollow' : ''}${mood}`);
      const shape = figure.firstElementChild as SVGPathElement;
      const { eventType } = flight;
      const colour = eventType ? termColour(eventType) : familyColour(family);
      set(shape, 'd', isLost ? LOST_SHAPE : SHAPES[eventType ? 'ack' : family]);
      const isNamed = eventType && (at < LABELS.count || flight === selected);
      const name = isNamed
        ? markerText(abbreviate(textOf(flight).title, LABELS.letters), queue)
        : '';
      const offset = isNamed ? space.claim({ x, y }, textWidth(name)) : undefined;
      const label = shape.nextElementSibling as SVGElement;
      setText(label, offset ? name : '');
      if (offset) set(label, 'transform', `translate(${offset.x.toFixed(1)} ${offset.y})`);
      set(figure, 'style', `--c: ${isLost ? 'var(--bad)' : colour}`);
      const words = `${flight.from} to ${flight.to}: ${markerText(textOf(flight).title, queue)}`;
      set(figure, 'aria-label', words);
      setText(figure.lastElementChild as SVGElement, words);
    }
    for (const [at, figure] of this.#pool.entries()) {
      const isUsed = at < this.#flights.length;
      set(figure, 'display', isUsed ? 'inline' : 'none');
    }
  }

  #newFigure(app: App, at: number): SVGGElement {
    const onclick = (event: MouseEvent) => {
      event.stopPropagation();
      const flight = this.#flights[at];
      if (flight !== undefined) app.select({ type: 'message', flight });
    };
    const figure = s(
      'g',
      { class: 'message', onclick, role: 'img' },
      s('path'),
      s('text', { y: 4 }),
      s('circle', { r: 12, class: 'hit' }),
      s('title'),
    );
    this.#pool[at] = figure;
    this.#messages.append(figure);
    return figure;
  }

  #where(flight: Flight, share: number): { x: number; y: number; opacity: number } {
    const from = this.#place(flight.from);
    const to = this.#place(flight.to);
    const length = Math.hypot(to.x - from.x, to.y - from.y) || Infinity;
    const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length];
    const isLost = isLostAtOnce(flight);
    const way = share * (isLost ? 0.45 : 1);
    const [start, end] = [from, to].map(({ radius, card }) =>
      card ? CARD_MARGIN : (radius + MARGIN) / length,
    ) as [number, number];
    const { x, y } = pointOn(routeOf(from, to, this.#drawnSize), start + way * (1 - start - end));
    return { x: x - dy * LANE, y: y + dx * LANE, opacity: isLost ? 1 - 0.8 * share : 1 };
  }

  #place(name: string): Place {
    return this.#places.get(name) ?? NOWHERE;
  }
}

function clientFigure(name: string, place: Place): SVGGElement {
  const { x, y, card } = place;
  const radius = card ? card.height / 2 : place.radius;
  const words = shortName(name);
  const half = card ? card.width / 2 : 5 + 3 * words.length;
  return s(
    'g',
    { class: 'client', transform: `translate(${x} ${y})` },
    s('rect', { x: -half, y: -radius, width: 2 * half, height: 2 * radius, rx: 6 }),
    s('text', { y: 4, 'text-anchor': 'middle' }, words),
  );
}

function loadFigure({ x, y, radius }: Place, load: SVGElement): SVGGElement {
  return s(
    'g',
    { class: 'client all', transform: `translate(${x} ${y})` },
    s('rect', { x: -50, y: -radius, width: 100, height: 2 * radius, rx: 10 }),
    s('text', { y: -4, class: 'name' }, 'clients'),
    load,
  );
}

/** Returns a CSS selector that finds the same node or shard after the drawing is rebuilt. */
function placeOf(element: Element | null): string | undefined {
  const { actor, shard, gid } = (element as SVGElement | null)?.dataset ?? {};
  if (element?.matches('.node') === true) return `.node[data-actor="${CSS.escape(actor ?? '')}"]`;
  const isShard = element?.matches('.shard') === true;
  return isShard ? `.shard[data-shard="${shard}"][data-gid="${gid}"]` : undefined;
}

/** Returns a smaller size for the layout, which the browser then scales up to the pane. */
function lessonSize({ width, height }: Size): Size {
  const scale = Math.max(1, Math.min(width / LESSON_SIZE.width, height / LESSON_SIZE.height));
  return { width: width / scale, height: height / scale };
}
