/** The text of states and transitions, shared by all drawing formats. */
import type { StateModel, TransitionModel } from './model.js';

/** Formats a transition in UML style: `event [guard] / action, action`. */
export function transitionLabel({ event, guard, actions }: TransitionModel): string {
  const parts = [event ?? '', guard === undefined ? '' : `[${guard}]`];
  const head = parts.filter((part) => part !== '').join(' ');
  if (actions.length === 0) return head === '' ? 'always' : head;
  return `${head} / ${actions.join(', ')}`.trimStart();
}

/** Lists a state's timers and its entry and exit actions. */
export function behaviourLines({ entry, exit, timers }: StateModel): string[] {
  const lines = Object.entries(timers).map(([timer, delay]) => `timer ${timer}: ${delay}`);
  if (entry.length > 0) lines.push(`entry / ${entry.join(', ')}`);
  if (exit.length > 0) lines.push(`exit / ${exit.join(', ')}`);
  return lines;
}

/** Lists a state's targetless transitions, which are drawn inside its box. */
export function internalLines(state: StateModel): string[] {
  return state.transitions.filter(({ target }) => target === undefined).map(transitionLabel);
}

/** Wraps text at whitespace. A line exceeds `columns` only if a single word does. */
export function wrap(text: string, columns: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(/[ \t\r\n]+/)) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= columns) {
      lines[lines.length - 1] = `${last} ${word}`;
    } else if (word !== '') {
      lines.push(word);
    }
  }
  return lines;
}
