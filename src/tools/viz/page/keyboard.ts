/** Keyboard shortcuts. */

import { logAt } from '../model/reach.js';
import {
  healAll,
  makeLeader,
  propose,
  read,
  timeOut,
  toggleIsolation,
  toggleKilled,
  toggleMember,
  togglePause,
} from './actions-bar.js';
import type { App } from './app.js';
import { actorsShown } from './focus.js';
import { actBothWays } from './link-actions.js';
import { delayMessage, dropMessage, selectNextMessage } from './message-actions.js';
import { share } from './moment.js';
import { readShard } from './shard-actions.js';
import type { StoryView } from './story-view.js';

type Key = (app: App) => void;

const onActor = (run: (app: App, actor: string) => void): Key => {
  return (app) => {
    if (app.selection.type === 'actor') run(app, app.selection.actor);
    else app.notify('Select a node first: press its number.');
  };
};

const KEYS: Readonly<Record<string, Key>> = {
  ' ': (app) => app.togglePlay(),
  ArrowLeft: (app) => app.step(-1),
  ArrowRight: (app) => app.step(1),
  '[': (app) => app.setSpeed(app.speed / 2),
  ']': (app) => app.setSpeed(app.speed * 2),
  e: (app) => app.jump('election', 1),
  E: (app) => app.jump('election', -1),
  m: (app) => app.jump('commit', 1),
  M: (app) => app.jump('commit', -1),
  v: (app) => app.jump('violation', 1),
  V: (app) => app.jump('violation', -1),
  Home: (app) => app.seek(0),
  End: (app) => app.toEnd(),
  k: onActor(toggleKilled),
  p: onActor(togglePause),
  i: onActor(toggleIsolation),
  t: onActor(timeOut),
  a: onActor(toggleMember),
  l: onActor(makeLeader),
  r: (app) => {
    if (app.selection.type === 'shard') readShard(app, app.selection.shard);
    else onActor(read)(app);
  },
  c: (app) => propose(app, app.selection.type === 'actor' ? app.selection.actor : undefined),
  n: selectNextMessage,
  d: dropMessage,
  w: delayMessage,
  h: healAll,
  u: (app) => app.undo(),
  s: (app) => void share(app),
  x: (app) => {
    if (app.selection.type === 'link') actBothWays(app, { ...app.selection, type: 'cut' });
    else app.notify('Select a link first.');
  },
  ',': onActor((app, actor) => chooseEntry(app, actor, -1)),
  '.': onActor((app, actor) => chooseEntry(app, actor, 1)),
  Escape: (app) => app.select({ type: 'none' }),
};

/** The rows of the help dialog: each key and what it does. */
export const KEY_HELP: readonly (readonly [string, string])[] = [
  ['Space', 'play or pause'],
  ['← →', 'step one event back or forward; in a lesson, one part'],
  ['Shift+← →, PgUp, PgDn', 'in a story, go to the previous or next part'],
  ['Home, End', 'go to the start or the end of the run'],
  ['[ ]', 'halve or double the speed'],
  ['E, Shift+E', 'go to the next or previous election'],
  ['M, Shift+M', 'go to the next or previous commit'],
  ['V, Shift+V', 'go to the next or previous violation'],
  ['1 … 9', 'select a node'],
  [', .', 'select the previous or next log entry and explain its commit status'],
  ['K', 'kill or restart the selected node'],
  ['P', 'pause or resume the node'],
  ['I', 'isolate or reconnect the node'],
  ['T', 'expire the node’s timers; in your own system, fire the next one'],
  ['C, R', 'propose a command; read (on a shard: write; read)'],
  ['A, L', 'add or remove the node as a member; make it the leader'],
  ['X', 'cut the selected link'],
  ['N', 'pause at the next message and select it'],
  ['D, W', 'drop the selected message; delay it'],
  ['H', 'heal all: restore links, resume and restart nodes'],
  ['U', 'undo the last action taken in the past'],
  ['S', 'copy a link to this moment'],
  ['/ + − 0 F', 'in the focused chart: find, zoom in, zoom out, fit, follow'],
  ['Esc', 'close the menu, or clear the selection'],
  ['?', 'show this list'],
];

/** Accepts a key, or the keys of a row of `KEY_HELP`. */
export function isRaftKey(keys: string): boolean {
  return /^[emcral,.]($|[, ])/i.test(keys);
}

export function listen(app: App, stories: StoryView, showHelp: () => void): void {
  document.addEventListener('keydown', (event) => {
    const target = event.target as HTMLElement;
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping(target, event.key)) return;
    if (document.body.classList.contains('in-elections')) return;
    // The browser closes an open menu.
    if (event.key === 'Escape' && document.querySelector(':popover-open') !== null) return;
    // Space activates a focused button. Clicked buttons lose the focus (see pointer-focus.ts).
    if (event.key === ' ' && target.closest('button, a, summary') !== null) return;
    const turn = storyTurnOf(app, event);
    if (event.key === '?') showHelp();
    else if (turn !== undefined) stories.turn(app, turn);
    else if (/^[1-9]$/.test(event.key)) chooseNode(app, Number(event.key));
    else {
      const run = KEYS[event.key] ?? KEYS[event.key.toLowerCase()];
      const hasRaft = app.player.recording.builtInActors.length > 0;
      if (run === undefined || (isRaftKey(event.key) && !hasRaft)) return;
      run(app);
    }
    event.preventDefault();
  });
}

/** The arrow keys step through the events, except with Shift or in a lesson. */
function storyTurnOf(
  { story, isLesson }: App,
  { key, shiftKey }: KeyboardEvent,
): 1 | -1 | undefined {
  const arrowsTurn = isLesson || shiftKey;
  if (story === undefined) return undefined;
  if (key === 'PageUp' || (arrowsTurn && key === 'ArrowLeft')) return -1;
  return key === 'PageDown' || (arrowsTurn && key === 'ArrowRight') ? 1 : undefined;
}

function chooseNode(app: App, digit: number): void {
  const actor = actorsShown(app)[digit - 1];
  if (actor !== undefined) app.select({ type: 'actor', actor });
}

/** Moves the selection through the node's log, starting at the last entry. */
function chooseEntry(app: App, actor: string, step: 1 | -1): void {
  const index = app.selection.type === 'actor' ? app.selection.index : undefined;
  const log = logAt(app.player, actor);
  if (log === undefined || log.lastIndex < log.firstIndex) {
    app.notify(`${actor} has no entries.`);
    return;
  }
  const next = index === undefined ? log.lastIndex : index + step;
  const within = Math.min(log.lastIndex, Math.max(log.firstIndex, next));
  app.select({ type: 'actor', actor, index: within });
}

function isTyping(target: HTMLElement, key: string): boolean {
  if (target.closest('dialog, textarea, select') !== null) return true;
  if (!(target instanceof HTMLInputElement) || target.type === 'checkbox') return false;
  // A slider consumes only its navigation keys.
  return target.type !== 'range' || /^(Arrow|Home|End|Page)/.test(key);
}
