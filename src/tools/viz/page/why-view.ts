/**
 * Explains the selected node, entry, link or message in a sentence. The sentence replaces the
 * legend, so that the layout does not shift.
 */

import { linkText } from '../model/reach.js';
import { whyEntry } from '../model/why-entry.js';
import { whyMessage } from '../model/why-message.js';
import type { App, View } from './app.js';
import { h, set, setText } from './dom.js';
import { presentationOf } from './presentation.js';

export function whyView(cluster: HTMLElement, logs: HTMLElement): View {
  const explainSelection = explanationBox(cluster.querySelector('.legend') as HTMLElement);
  const explainEntry = explanationBox(logs.querySelector('.key') as HTMLElement);
  return {
    drawThrottled(app: App): void {
      const { selection, player, isPlaying } = app;
      const isEntry = selection.type === 'actor' && selection.index !== undefined;
      explainSelection(textOf(app), isPlaying);
      explainEntry(isEntry ? whyEntry(player, selection.actor, selection.index) : '', isPlaying);
    },
  };
}

function textOf(app: App): string {
  const { selection, player } = app;
  switch (selection.type) {
    case 'actor':
      return presentationOf(app).explainActor(player, selection.actor);
    case 'link':
      return linkText(player, selection.from, selection.to);
    case 'message':
      return whyMessage(player, selection.flight);
    default:
      return '';
  }
}

/** Returns a function that shows an explanation instead of `usual`, unless the text is empty. */
function explanationBox(usual: HTMLElement): (text: string, isPlaying: boolean) => void {
  const paragraph = h('p', { class: 'why' });
  const box = h('div', { class: 'answer' });
  usual.replaceWith(box);
  box.append(usual, paragraph);
  return (text, isPlaying) => {
    // Screen readers announce the text only while playback is paused.
    set(paragraph, 'aria-live', isPlaying ? 'off' : 'polite');
    setText(paragraph, text);
    box.classList.toggle('says', text !== '');
  };
}
