/** Shows the result of a request in the status line as soon as it arrives. */
import type { Mark } from '../model/marks.js';
import type { App, View } from './app.js';

export class Answers implements View {
  #last: Mark | undefined;

  reset({ player }: App): void {
    this.#last = player.recording.marks.before(player.recording.length + 1, 'answer');
  }

  drawThrottled(app: App): void {
    const { player } = app;
    // Do not repeat old results while the user is looking at the past.
    if (!player.isAtEnd) return;
    // A notice would cover the picture that the story describes.
    if (app.story !== undefined && app.picture !== undefined) return;
    const mark = player.recording.marks.before(player.position + 1, 'answer');
    // The result of a tab's opening request must not replace the offer of a lesson.
    const isUnasked = !app.hasActed && document.querySelector('#status.shown #offer') !== null;
    if (mark !== undefined && mark !== this.#last && !isUnasked) app.notify(mark.text);
    this.#last = mark;
  }
}
