/**
 * Explains the selected node, entry, link or message in a sentence. The sentence replaces the
 * legend, so that the layout does not shift.
 */
import { linkText, type Moment } from '../model/reach.js';
import { whyEntry } from '../model/why-entry.js';
import { whyMessage } from '../model/why-message.js';
import { whyNode } from '../model/why-node.js';
import type { App, View } from './app.js';
import { h, set, setText } from './dom.js';

export class WhyView implements View {
  readonly #ofThing = new Answer();
  readonly #ofEntry = new Answer();

  constructor(cluster: HTMLElement, logs: HTMLElement) {
    this.#ofThing.replace(cluster.querySelector('.legend') as HTMLElement);
    this.#ofEntry.replace(logs.querySelector('.key') as HTMLElement);
  }

  drawThrottled(app: App): void {
    const { selection, player, isPlaying } = app;
    const { recording, position } = player;
    const moment = { recording, position };
    const index = selection.type === 'actor' ? selection.index : undefined;
    const entry =
      selection.type === 'actor' && index !== undefined
        ? whyEntry(moment, selection.actor, index)
        : '';
    this.#ofThing.say(textOf(app, moment), isPlaying);
    this.#ofEntry.say(entry, isPlaying);
  }
}

function textOf({ selection, player }: App, moment: Moment): string {
  switch (selection.type) {
    case 'actor':
      return whyNode(moment, selection.actor, player.time);
    case 'link':
      return linkText(moment, selection.from, selection.to);
    case 'message':
      return whyMessage(moment, selection.flight);
    default:
      return '';
  }
}

/** A box that shows an explanation, or its usual content if there is none. */
class Answer {
  readonly #text = h('p', { class: 'why' });
  readonly #box = h('div', { class: 'answer' });

  replace(usual: HTMLElement): void {
    usual.replaceWith(this.#box);
    this.#box.append(usual, this.#text);
  }

  /** Sets the text. Screen readers announce it only while playback is paused. */
  say(text: string, isPlaying: boolean): void {
    set(this.#text, 'aria-live', isPlaying ? 'off' : 'polite');
    setText(this.#text, text);
    this.#box.classList.toggle('says', text !== '');
  }
}
