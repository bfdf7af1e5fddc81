/** Lets the user enlarge one pane to fill the window. */
import type { App, View } from './app.js';
import { button } from './dom.js';

/** Adds a button for each pane to the menu. An enlarged pane has a button that restores it. */
export function enlargingView(app: App, menu: HTMLElement): View {
  const panes = document.querySelectorAll<HTMLElement>('main > .pane:not(.story)');
  const enlarge = (chosen?: HTMLElement): void => {
    for (const pane of panes) pane.classList.toggle('large', pane === chosen);
    app.changed();
  };
  const buttonOf = (pane: HTMLElement): HTMLElement => {
    const name = pane.getAttribute('aria-label') ?? '';
    return button(name, () => enlarge(pane), { 'aria-label': `Enlarge ${name.toLowerCase()}` });
  };
  for (const pane of panes) {
    const title = 'Show all panes';
    pane.append(button('×', () => enlarge(), { class: 'restore', title, 'aria-label': title }));
  }
  return {
    reset(): void {
      // The names of the panes depend on the run.
      menu.replaceChildren(...[...panes].map(buttonOf));
      // An enlarged pane would cover the story's text.
      if (app.story !== undefined) enlarge();
    },
  };
}
