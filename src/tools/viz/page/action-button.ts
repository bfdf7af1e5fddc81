/** Creates a toolbar button. Its `data-do` label lets the toolbar restore focus after a redraw. */
import { button } from './dom.js';

export function actionButton(label: string, key: string | undefined, run: () => void): HTMLElement {
  return button(label, run, { ...(key !== undefined && { key }), 'data-do': label });
}

/** Creates a highlighted toolbar button, for the action that a new user should try first. */
export function mainButton(label: string, run: () => void): HTMLElement {
  return button(label, run, { class: 'primary', 'data-do': label });
}
