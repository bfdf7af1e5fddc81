/** The parts that the pictures of the job and of the store share. */

import { isIsolated } from './actions-bar.js';
import type { App, Selection } from './app.js';

/** Returns the attributes of a button that selects something. A lesson has no selection. */
export function selects(app: App, selection: Selection) {
  if (app.isLesson) return { tabindex: -1 };
  const choice = JSON.stringify(selection);
  return {
    'data-select': choice,
    'aria-pressed': String(choice === JSON.stringify(app.selection)),
  };
}

/** Says what is wrong with an actor. Undefined if nothing is. */
export function faultOf(app: App, actor: string): 'crashed' | 'stalled' | 'cut off' | undefined {
  const { status } = app.player.recording.stateOf(actor, app.player.position);
  if (status !== 'up') return status === 'down' ? 'crashed' : 'stalled';
  return isIsolated(app, actor) ? 'cut off' : undefined;
}
