/** Adds a button to each pane that enlarges it to fill the window. */
import { button } from './dom.js';

export function installEnlarging(panes: Iterable<HTMLElement>, changed: () => void): void {
  for (const pane of panes) {
    const name = pane.getAttribute('aria-label')?.toLowerCase() ?? '';
    const toggle = button(
      '⤢',
      () => {
        const isLarge = pane.classList.toggle('large');
        toggle.setAttribute('aria-pressed', String(isLarge));
        changed();
      },
      {
        class: 'enlarge',
        'aria-label': `Enlarge ${name}`,
        'aria-pressed': 'false',
        title: 'Enlarge',
      },
    );
    pane.append(toggle);
  }
}
