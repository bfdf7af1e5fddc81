/** The parts that the pictures of the job and of the store share. */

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
