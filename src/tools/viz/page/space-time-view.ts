/**
 * The space–time (Lamport) diagram. Actors are horizontal lines, messages are arrows, and time runs
 * to the right. The wheel zooms around the pointer, dragging pans, and a click seeks.
 */

import type { Micros } from '../../../../actors/ports.js';
import type { ActorState } from '../model/actor-state.js';
import { type Flight, isLost, isLostAtOnce, isRare, progressAt } from '../model/flights.js';
import { groupPrefix, groupsOf, groupTitle } from '../model/groups.js';
import { familyOf, ROUTINE } from '../model/message-text.js';
import { rowLabels } from '../model/row-labels.js';
import { statusText } from '../model/system-text.js';
import { loadSince } from '../model/throughput.js';
import { whyMessage } from '../model/why-message.js';
import { timeText } from '../model/words.js';
import type { App, View } from './app.js';
import { areAlike, distanceTo, type Ends, Pen } from './canvas.js';
import { paletteVariable } from './colours.js';
import { button, byId, h, setText } from './dom.js';
import { ALL_CLIENTS, actorsShown, liveTabOf } from './focus.js';
import { OperationsLayer, operationText } from './operations-layer.js';
import { drawEventType, drawLoad, drawStates, drawStepTimes } from './space-time-labels.js';
import { GUTTER, lostAfter, niceStep, TimeAxis } from './time-axis.js';

const AXIS = 20;
/** Maximum number of arrows drawn. Heartbeats and acknowledgements are omitted first. */
const ARROWS_MAX = 2500;
/** With more arrows, the names of a user's states and events would hide them. */
const NAMED_MAX = 150;
/** With more messages in the window, a live group shows only its elections and its load. */
const LIVE_ARROWS_MAX = 40;
const NEAR = 7;
const CLIENTS = 'clients';

/** Some lab tests create a clerk for each key. So many rows would leave no room for the servers. */
const LAB_CLIENTS_MAX = 12;

export class SpaceTimeView implements View {
  readonly #canvas: HTMLCanvasElement;
  readonly #follow: HTMLElement;
  readonly #tip = h('div', { class: 'tip', role: 'status' });
  readonly #omitted = h('span', { hidden: true }, 'zoom in for single messages');
  readonly #heartbeats: HTMLInputElement;
  readonly #actorFilter = h('select', { class: 'built-in', 'aria-label': 'Actors to show' });
  readonly #axis = new TimeAxis();
  /** The cached size of the canvas. Reading it from the DOM would force a layout. */
  #size = { width: 0, height: 0 };
  readonly #operations = new OperationsLayer();
  #rows: string[] = [];
  #arrows: readonly Arrow[] = [];
  #drag: { readonly x: number; readonly from: number; hasMoved: boolean } | undefined;

  constructor(app: App, parent: HTMLElement) {
    this.#follow = button('follow', () => {
      this.#axis.follow();
      app.changed();
    });
    this.#canvas = h('canvas', {
      class: 'space-time',
      tabindex: 0,
      role: 'img',
      'aria-label':
        'Space–time diagram. Arrow keys pan, plus and minus zoom. The Events tab has the same ' +
        'information as text.',
      onwheel: (event: WheelEvent) => this.#wheel(app, event),
      onpointerdown: (event: PointerEvent) => this.#down(event),
      onpointermove: (event: PointerEvent) => this.#move(app, event),
      onpointerup: (event: PointerEvent) => this.#up(app, event),
      onpointerleave: () => this.#tip.classList.remove('shown'),
      onkeydown: (event: KeyboardEvent) => this.#key(app, event),
    });
    const redraw = () => app.changed();
    this.#heartbeats = h('input', { type: 'checkbox', checked: true, onchange: redraw });
    byId('menu-space-time').append(
      this.#actorFilter,
      h('label', { class: 'built-in' }, this.#heartbeats, 'Heartbeats'),
      button('−', () => this.#zoom(app, 1.6), { 'aria-label': 'Zoom out' }),
      button('+', () => this.#zoom(app, 1 / 1.6), { 'aria-label': 'Zoom in' }),
    );
    const bar = h('div', { class: 'pane-tools' }, this.#omitted, this.#follow);
    parent.querySelector('.pane-head')?.append(bar);
    parent.append(h('div', { class: 'canvas-box' }, this.#canvas, this.#tip));
    this.#actorFilter.addEventListener('change', redraw);
    new ResizeObserver(() => {
      this.#size = { width: this.#canvas.clientWidth, height: this.#canvas.clientHeight };
      redraw();
    }).observe(this.#canvas);
  }

  reset(app: App): void {
    const isLive = liveTabOf(app) !== undefined;
    this.#axis.reset(isLive ? 'threads' : 'usual');
    const groups = isLive ? [] : [...groupsOf(app.player.recording.actors).keys()];
    this.#actorFilter.hidden = !isLive && groups.length < 3 && app.player.histories === undefined;
    this.#actorFilter.replaceChildren(
      h('option', { value: '' }, 'all'),
      h('option', { value: CLIENTS }, 'clients'),
      ...groups.map((prefix) => h('option', { value: prefix }, groupTitle(prefix))),
    );
  }

  /** Returns the names to show: one group, the clients, or everything. */
  #rowsOf(app: App): string[] {
    const { player, simulated } = app;
    const { clients, recording } = player;
    const prefix = this.#actorFilter.value;
    if (prefix === CLIENTS) return [...clients];
    if (liveTabOf(app) !== undefined) return [...actorsShown(app), ALL_CLIENTS];
    if (prefix !== '') return recording.actors.filter((name) => groupPrefix(name) === prefix);
    const isCrowded = simulated?.test !== undefined && clients.length > LAB_CLIENTS_MAX;
    setText(this.#actorFilter.options[0] as HTMLElement, isCrowded ? 'servers' : 'all');
    return [...recording.actors, ...(isCrowded ? [] : clients)];
  }

  draw(app: App): void {
    if (!isSlowMoving(app)) this.#draw(app);
  }

  drawThrottled(app: App): void {
    if (isSlowMoving(app)) this.#draw(app);
  }

  #draw(app: App): void {
    const pen = this.#pen();
    if (pen === undefined) return;
    const { recording, position, time } = app.player;
    this.#rows = this.#rowsOf(app);
    this.#follow.hidden = this.#axis.isFollowing;
    const steps = recording.describer.timeline === 'steps' ? recording.stepScale : undefined;
    this.#axis.set(time, this.#size.width, steps);
    if (steps === undefined) this.#drawAxis(pen);
    else drawStepTimes(pen, this.#axis, app.player, this.#size.height - AXIS);
    this.#drawLabels(pen, app);
    for (const [at, name] of this.#rows.entries()) this.#drawRow(pen, app, name, at);
    const flights = recording.flights.between(this.#axis.left, this.#axis.right, position);
    this.#arrows = this.#choose(flights, recording.endpoints);
    pen.context.save();
    pen.context.beginPath();
    pen.context.rect(GUTTER, 0, this.#size.width, this.#size.height);
    pen.context.clip();
    this.#drawOperations(pen, app);
    for (const arrow of this.#arrows) this.#drawArrow(pen, app, arrow);
    if (steps !== undefined && this.#arrows.length <= NAMED_MAX) this.#drawNames(pen, app);
    pen.context.restore();
    this.#drawMarks(pen, app);
    const x = this.#axis.x(time);
    pen.line('--accent', 1.5, x, 0, x, this.#size.height);
  }

  #drawNames(pen: Pen, { player }: App): void {
    for (const [at, name] of this.#rows.entries())
      drawStates(pen, this.#axis, player, name, this.#y(at));
    const rowPixels = this.#y(1) - this.#y(0);
    for (const it of this.#arrows) drawEventType(pen, it.flight, this.#ends(it, player), rowPixels);
  }

  #pen(): Pen | undefined {
    const { width, height } = this.#size;
    const context = this.#canvas.getContext('2d');
    if (context === null || width === 0) return undefined;
    const scale = window.devicePixelRatio;
    if (
      this.#canvas.width !== Math.round(width * scale) ||
      this.#canvas.height !== Math.round(height * scale)
    ) {
      this.#canvas.width = Math.round(width * scale);
      this.#canvas.height = Math.round(height * scale);
    }
    context.setTransform(scale, 0, 0, scale, 0, 0);
    context.clearRect(0, 0, width, height);
    return new Pen(context);
  }

  #y(row: number): number {
    const height = this.#size.height - AXIS;
    return (height * (row + 0.5)) / Math.max(1, this.#rows.length);
  }

  #drawAxis(pen: Pen): void {
    const { width, height } = this.#size;
    const step = niceStep(this.#axis.windowMicros / Math.max(2, (width - GUTTER) / 110));
    const digits = Math.max(0, Math.min(6, Math.ceil(-Math.log10(step / 1_000_000))));
    pen.context.font = '11px system-ui, sans-serif';
    pen.context.textAlign = 'center';
    pen.context.fillStyle = pen.colour('--soft');
    const first = Math.ceil(this.#axis.left / step) * step;
    for (let at = first; at <= this.#axis.right; at += step) {
      const x = this.#axis.x(at);
      pen.line('--line', 1, x, 0, x, height - AXIS);
      pen.context.fillText(timeText(at, digits), x, height - 6);
    }
  }

  #drawLabels(pen: Pen, { player, selection }: App): void {
    const rowPixels = this.#y(1) - this.#y(0);
    const selected = selection.type === 'actor' ? this.#rows.indexOf(selection.actor) : -1;
    pen.context.textAlign = 'right';
    pen.context.font = `600 ${rowPixels >= 11 ? 12 : 10.5}px system-ui, sans-serif`;
    const labels = rowLabels(
      this.#rows,
      new Set(player.clients),
      rowPixels,
      player.recording.nameOf,
    );
    for (const { text, first, last } of labels) {
      const colour = selected >= first && selected <= last ? '--accent' : '--ink';
      pen.context.fillStyle = pen.colour(colour);
      pen.context.fillText(text, GUTTER - 10, this.#y((first + last) / 2) + 4, GUTTER - 14);
      // A vertical line shows the rows that share the label.
      if (last > first) pen.line(colour, 1, GUTTER - 5, this.#y(first), GUTTER - 5, this.#y(last));
    }
  }

  #drawRow(pen: Pen, app: App, name: string, at: number): void {
    const { recording, position, time } = app.player;
    const y = this.#y(at);
    const size = Math.min(12, Math.floor(this.#y(1) - this.#y(0)) + 1);
    const [left, right] = [this.#axis.left, Math.min(this.#axis.right, app.player.endTime)];
    if (name === ALL_CLIENTS) return;
    if (!recording.actors.includes(name)) {
      pen.line('--line-strong', 1, this.#axis.x(left), y, this.#axis.x(right), y);
      return;
    }
    const from = recording.positionAt(left);
    const draw = (state: ActorState, start: Micros, end: Micros): void =>
      pen.band(state, this.#axis.x(start), this.#axis.x(end), y, size * 0.75);
    let start = left;
    let state = recording.stateOf(name, from);
    for (const [place, next] of recording.changesOf(name, from, position)) {
      const at = recording.timeOf(place);
      if (at >= right) break;
      // Most transitions do not change how the line looks, so merge their segments.
      if (!areAlike(state, next)) {
        draw(state, start, at);
        start = at;
      }
      state = next;
    }
    draw(state, start, Math.min(time, right));
  }

  #drawOperations(pen: Pen, app: App): void {
    const yOf = (endpoint: string) => {
      const row = this.#rows.indexOf(endpoint);
      return row < 0 ? undefined : this.#y(row);
    };
    const rows = { yOf, height: this.#y(1) - this.#y(0) };
    this.#operations.draw(pen, this.#axis, rows, app);
    const y = yOf(ALL_CLIENTS);
    if (y === undefined) return;
    const load = loadSince(app.player, actorsShown(app), this.#axis.left);
    drawLoad(pen, this.#axis, load, { y, height: rows.height });
  }

  #choose(flights: readonly Flight[], clients: readonly string[]): readonly Arrow[] {
    const rows = new Map(this.#rows.map((name, at) => [name, at]));
    const shared = rows.get(ALL_CLIENTS);
    if (shared !== undefined) for (const name of clients) rows.set(name, shared);
    const all = flights.flatMap((flight): Arrow | [] => {
      const [from, to] = [flight.from, flight.to].map((name) => rows.get(name));
      return from === undefined || to === undefined || flight.isInternal
        ? []
        : { flight, family: familyOf(flight), from, to };
    });
    this.#omitted.hidden = shared === undefined || all.length <= LIVE_ARROWS_MAX;
    if (!this.#omitted.hidden)
      return all.filter(({ flight }) => isRare(flight)).slice(-LIVE_ARROWS_MAX);
    const isCalm = !this.#heartbeats.checked || all.length > ARROWS_MAX;
    const chosen = isCalm ? all.filter(({ family }) => !ROUTINE.has(family)) : all;
    return chosen.slice(-ARROWS_MAX);
  }

  #ends({ flight, from, to }: Arrow, { time, position }: App['player']): Ends {
    const { sentAt, arrivesAt = time } = flight;
    const hasEnded = flight.endPosition <= position;
    const isStub = isLostAtOnce(flight) || (flight.end === 'not seen' && arrivesAt <= sentAt);
    const rows = isStub ? lostAfter(to - from) : progressAt(flight, time, position) * (to - from);
    return {
      x1: this.#axis.x(sentAt),
      y1: this.#y(from),
      x2: isStub ? this.#axis.x(sentAt) + 6 : this.#axis.x(hasEnded ? arrivesAt : time),
      y2: this.#y(from + rows),
      isLost: hasEnded && isLost(flight),
    };
  }

  #drawArrow(pen: Pen, app: App, arrow: Arrow): void {
    const ends = this.#ends(arrow, app.player);
    const { selection } = app;
    const isSelected = selection.type === 'message' && selection.flight === arrow.flight;
    const isOther =
      selection.type === 'actor' && ![arrow.flight.from, arrow.flight.to].includes(selection.actor);
    const { eventType } = arrow.flight;
    const usual = eventType ? paletteVariable(eventType) : `--msg-${arrow.family}`;
    const colour = ends.isLost ? '--bad' : usual;
    const isQuiet = ROUTINE.has(arrow.family);
    pen.context.globalAlpha = isOther ? 0.18 : isQuiet && !isSelected ? 0.55 : 1;
    pen.arrow(colour, isSelected ? 2.5 : 1.2, ends);
    pen.context.globalAlpha = 1;
  }

  #drawMarks(pen: Pen, app: App): void {
    const { recording, position } = app.player;
    const [left, right] = [this.#axis.left, this.#axis.right];
    const isOneGroup = this.#rows.includes(ALL_CLIENTS);
    for (const mark of recording.marks.all) {
      if (mark.position > position || mark.at > right) break;
      if (mark.at < left || mark.kind === 'commit' || mark.kind === 'answer') continue;
      if (isOneGroup && mark.kind === 'election' && !this.#rows.includes(mark.actor)) continue;
      const x = this.#axis.x(mark.at);
      const colour = mark.kind === 'election' ? '--good' : '--bad';
      pen.context.setLineDash([3, 3]);
      pen.line(colour, 1, x, 0, x, this.#size.height - AXIS);
      pen.context.setLineDash([]);
    }
  }

  #zoom(app: App, factor: number, x?: number): void {
    this.#axis.zoom(factor, x);
    app.changed();
  }

  #wheel(app: App, event: WheelEvent): void {
    event.preventDefault();
    if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) this.#pan(app, event.deltaX);
    else {
      // While paused, stop following the current time, so that the zoom centres on the pointer.
      if (!app.isPlaying) this.#axis.hold();
      this.#zoom(app, Math.exp(event.deltaY / 400), event.offsetX);
    }
  }

  #pan(app: App, pixels: number): void {
    this.#axis.pan(pixels);
    app.changed();
  }

  #down(event: PointerEvent): void {
    this.#canvas.setPointerCapture(event.pointerId);
    this.#drag = { x: event.offsetX, from: this.#axis.offset, hasMoved: false };
  }

  #move(app: App, event: PointerEvent): void {
    const drag = this.#drag;
    if (drag === undefined) {
      this.#hover(app, event);
      return;
    }
    const by = event.offsetX - drag.x;
    if (!drag.hasMoved && Math.abs(by) < 4) return;
    drag.hasMoved = true;
    this.#axis.moveTo(drag.from - this.#axis.microsOf(by));
    app.changed();
  }

  #up(app: App, event: PointerEvent): void {
    const drag = this.#drag;
    this.#drag = undefined;
    if (drag === undefined || drag.hasMoved) return;
    const arrow = this.#arrowAt(app, event.offsetX, event.offsetY);
    if (arrow !== undefined) {
      app.select({ type: 'message', flight: arrow.flight });
      return;
    }
    if (event.offsetX < GUTTER) {
      const actor = this.#rowAt(event.offsetY);
      if (actor !== undefined && app.player.recording.actors.includes(actor)) {
        app.select({ type: 'actor', actor });
      }
      return;
    }
    this.#axis.hold();
    app.seek(this.#axis.timeAt(event.offsetX));
  }

  #hover(app: App, event: PointerEvent): void {
    const words = this.#wordsAt(app, event.offsetX, event.offsetY);
    this.#tip.classList.toggle('shown', words !== undefined);
    if (words === undefined) return;
    this.#tip.textContent = words;
    this.#tip.style.left = `${Math.min(event.offsetX + 12, this.#size.width - 260)}px`;
    this.#tip.style.top = `${Math.max(0, event.offsetY - 30)}px`;
  }

  #wordsAt(app: App, x: number, y: number): string | undefined {
    const operation = this.#operations.at(x, y);
    if (operation !== undefined) return operationText(operation);
    const flight = this.#arrowAt(app, x, y)?.flight;
    if (flight !== undefined) return whyMessage(app.player, flight);
    // The label of a short state is cut.
    const { recording, time, position } = app.player;
    const [actor = '', at] = [this.#rowAt(y), this.#axis.timeAt(x)];
    const isState = x >= GUTTER && at <= time && recording.actors.includes(actor);
    if (!isState || recording.describer.timeline !== 'steps') return undefined;
    return statusText(recording.stateOf(actor, Math.min(position, recording.positionAt(at))));
  }

  #rowAt(y: number): string | undefined {
    return this.#rows[Math.floor((y / (this.#size.height - AXIS)) * this.#rows.length)];
  }

  #arrowAt(app: App, x: number, y: number): Arrow | undefined {
    let best: Arrow | undefined;
    let nearest = NEAR;
    for (const arrow of this.#arrows) {
      const distance = distanceTo(this.#ends(arrow, app.player), x, y);
      if (distance >= nearest) continue;
      nearest = distance;
      best = arrow;
    }
    return best;
  }

  #key(app: App, event: KeyboardEvent): void {
    const pan = { ArrowLeft: -60, ArrowRight: 60 }[event.key];
    const zoom = { '+': 1 / 1.6, '=': 1 / 1.6, '-': 1.6 }[event.key];
    if (pan === undefined && zoom === undefined) return;
    event.preventDefault();
    event.stopPropagation();
    if (pan !== undefined) this.#pan(app, pan);
    if (zoom !== undefined) this.#zoom(app, zoom);
  }
}

/** A live group's wide window needs few frames, which leaves more CPU time to the system. */
function isSlowMoving(app: App): boolean {
  return app.isPlaying && liveTabOf(app) !== undefined;
}

interface Arrow {
  readonly flight: Flight;
  readonly family: ReturnType<typeof familyOf>;
  /** The rows of the sender and of the receiver. */
  readonly from: number;
  readonly to: number;
}
