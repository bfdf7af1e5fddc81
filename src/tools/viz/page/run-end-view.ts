/** The notice at the end of a simulated run: it says why the run ended, and offers a new run. */
import type { App, View } from './app.js';
import { button, h, setText } from './dom.js';

export function runEndView(parent: HTMLElement, newRun: () => void): View {
  const text = h('span', { role: 'status' });
  const offer = button('New run', newRun, { class: 'primary' });
  const notice = h('p', { class: 'run-end', hidden: true }, text, offer);
  parent.prepend(notice);
  return {
    draw({ simulated, broken }: App): void {
      // A violation has its own banner.
      const reason = simulated?.isAtEnd && broken === undefined ? simulated.endReason : undefined;
      notice.hidden = reason === undefined;
      setText(text, reason ?? '');
    },
  };
}
