/** The line above the playback controls while a user's system waits for a choice or for Play. */
import { nextTimersText } from '../model/next-timers.js';
import { abbreviate } from '../model/system-text.js';
import type { Question } from '../model/user-choices.js';
import type { App, View } from './app.js';
import { h, oneShotButton, setText } from './dom.js';
import { askSystem } from './system-actions.js';

const OPTION_CHARS_SHOWN = 40;

export function promptView(transport: HTMLElement): View {
  const text = h('span', { role: 'status' });
  const options = h('span', { class: 'choices' });
  const line = h('p', { id: 'prompt', class: 'prompt of-system' }, text, options);
  transport.prepend(line);
  let drawn: Question | undefined;
  return {
    drawThrottled(app: App): void {
      const { simulated } = app;
      line.hidden = !simulated?.isPaced || (simulated.isOver && simulated.isAtEnd);
      const question = simulated?.isAtEnd ? simulated.question : undefined;
      setText(text, question === undefined ? waitText(app) : questionText(question));
      if (question === drawn) return;
      drawn = question;
      const buttons = (question?.options ?? []).map((label, option) => {
        const choose = (): void => {
          // A second click must not answer a question that the user has not seen.
          if (simulated?.question === question) app.act(askSystem({ type: 'choose', option }));
        };
        return oneShotButton(abbreviate(label, OPTION_CHARS_SHOWN), choose, { class: 'primary' });
      });
      options.replaceChildren(...buttons);
    },
  };
}

function questionText({ caller, stub, earlier }: Question): string {
  const before = earlier.length === 0 ? '' : ` ${earlier.join(', ')}, and then`;
  return `The stub “${stub}” of ${caller} chooses${before}:`;
}

function waitText({ player, isAtWait }: App): string {
  if (!isAtWait) return '';
  const { recording, position, time, nextAt = time } = player;
  const running = recording.actors.filter((it) => recording.stateOf(it, position).status === 'up');
  return `Play skips to ${nextTimersText(player, running, nextAt - time) ?? 'the next timer'}.`;
}
