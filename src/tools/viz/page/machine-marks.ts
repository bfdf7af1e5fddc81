/**
 * The marks that only the chart of a user's machine has: the arrows that send their events, the
 * pending timers, the selected member, and the states that the search has never reached.
 */
import { activePaths } from '../../../runtime/chart-model/paths.js';
import { memberAddress } from '../../../services/system/messaging/addresses.js';
import type { InstanceState } from '../live/system-requests.js';
import type { Change, Scene } from '../model/chart-scene.js';
import { type Receiver, receiverOf, sendableTypes } from '../model/receivers.js';
import { remainingText } from '../model/timers.js';
import type { App } from './app.js';
import type { Drawing, Label } from './chart-drawings.js';
import { s } from './dom.js';
import { sendFromArrow, takesEvents } from './system-actions.js';
import { textWidth } from './text-width.js';

const TIMER = { pixels: 11, height: 15, padding: 10 };

/** Plain data, so that the sheet can see whether anything has changed. */
export interface MachineMarks {
  readonly receivers: readonly Receiver[];
  /** The selected member, whose states and steps replace those of its whole family. */
  readonly member?: { readonly address: string; readonly active: readonly string[] };
  /** The event type and the remaining time of each timer, earliest first. */
  readonly timers: readonly (readonly [event: string, text: string])[];
  readonly unreached: readonly string[];
}

export function machineMarksOf(app: App, { actors = [] }: Scene): MachineMarks {
  const { player, reader, selection, memberKeys } = app;
  const selected = actors.filter((it) => selection.type === 'actor' && selection.actor === it);
  const shown = selected.length > 0 ? selected : actors;
  const unreached = app.unreached
    .filter((it) => shown.every((actor) => it.actors.includes(actor)))
    .map(({ path }) => path);
  const [actor] = shown;
  if (reader === undefined || actor === undefined) return { receivers: [], timers: [], unreached };
  const receivers = takesEvents(app)
    ? shown.map((it) => receiverOf(player, reader, it, memberKeys.get(it)))
    : [];
  const key = memberKeys.get(actor);
  const state = shown.length === 1 ? instanceOf(app, actor) : undefined;
  const timers = timerMarksOf(state);
  if (key === undefined || state === undefined) return { receivers, timers, unreached };
  const member = { address: memberAddress(actor, key), active: activePaths(state.value) };
  return { receivers, member, timers, unreached };
}

export function timerMarksOf(state: InstanceState | undefined): MachineMarks['timers'] {
  return (state?.timers ?? []).map((it) => [it.event, remainingText(it.remainingMs)]);
}

/** Returns the state of a user's actor, or of a family's selected member, if it is known. */
export function instanceOf(app: App, actor: string): InstanceState | undefined {
  const { player, reader, memberKeys } = app;
  const key = memberKeys.get(actor);
  const { members } = player.recording.stateOf(actor, player.position);
  const state = members && key === undefined ? undefined : reader?.read(actor, key);
  return typeof state === 'object' ? state : undefined;
}

/** Returns the steps that the caption may show. */
export function changesShown({ member }: MachineMarks, all: readonly Change[]): readonly Change[] {
  return member === undefined ? all : all.filter((it) => it.member === member.address);
}

export function isOffered({ receivers }: MachineMarks, label: Label): boolean {
  return receivers.some((it) => sendableTypes(it, label).length > 0);
}

export function pressArrow(app: App, { receivers }: MachineMarks, label: Label): void {
  const able = receivers.filter((it) => sendableTypes(it, label).length > 0);
  const types = [...new Set(able.flatMap((it) => sendableTypes(it, label)))];
  const actors = able.map(({ actor }) => actor);
  app.attempt(() => sendFromArrow(app, actors, types, able[0]?.child));
}

export function drawMachineMarks(drawing: Drawing, marks: MachineMarks): void {
  const { svg, overview, states, labels } = drawing;
  for (const [path, it] of states) it.classList.toggle('unreached', marks.unreached.includes(path));
  // A folded list is marked if it hides an event that the user can send.
  for (const fold of svg.querySelectorAll<SVGElement>('[data-fold]')) {
    const { events = [] } =
      overview.states.find((it) => it.path === fold.dataset['fold']) ?? overview;
    const offers = marks.receivers.some(
      (it) => sendableTypes(it, { arrows: [], transitions: events }).length > 0,
    );
    fold.classList.toggle('enabled', offers && fold.ariaExpanded !== 'true');
  }
  svg.querySelector('.timers')?.remove();
  const layer = s('g', { class: 'timers' });
  for (const { element, transitions } of labels) {
    const timer = marks.timers.find(([type]) => transitions.some(({ event }) => event === type));
    const box = element.querySelector('rect');
    if (timer !== undefined && box !== null) layer.append(timerFigure(box, timer[1]));
  }
  svg.append(layer);
}

/** Draws the remaining time below the label of an arrow. */
function timerFigure(label: SVGRectElement, text: string): SVGElement {
  const { height, pixels, padding } = TIMER;
  const width = textWidth(text, pixels) + padding;
  const x = label.x.baseVal.value + label.width.baseVal.value / 2;
  const y = label.y.baseVal.value + label.height.baseVal.value;
  return s(
    'g',
    { class: 'timer', transform: `translate(${x} ${y})` },
    s('rect', { x: -width / 2, width, height, rx: height / 2 }),
    s('text', { y: pixels }, text),
  );
}
