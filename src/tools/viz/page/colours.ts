/** Maps terms and message families to CSS colour variables, which the theme defines. */
import type { Family } from '../model/message-text.js';

const TERM_COLOURS = 8;

/** Terms cycle through a colour-blind-safe palette. */
export function termColour(term: number): string {
  return `var(${paletteVariable(term)})`;
}

export function paletteVariable(index: number): string {
  return index === 0 ? '--soft' : `--term-${(index - 1) % TERM_COLOURS}`;
}

export function familyColour(family: Family): string {
  return `var(--msg-${family === 'reply' ? 'other' : family})`;
}

export const FAMILIES: readonly (readonly [Family, string])[] = [
  ['vote', 'vote request'],
  ['yes', 'vote'],
  ['no', 'refusal'],
  ['append', 'entries'],
  ['heartbeat', 'heartbeat'],
  ['ack', 'ack'],
  ['probe', 'probe'],
  ['snapshot', 'snapshot'],
  ['client', 'client'],
  ['move', 'between groups'],
];

/** An SVG path per family, centred on (0, 0), so that colour is not the only distinction. */
export const SHAPES: Readonly<Record<Family, string>> = {
  vote: 'M0 -7L7 0L0 7L-7 0z',
  yes: 'M-8 1L-5 -2L-2 1L5 -7L8 -4L-2 7z',
  no: 'M-6 0A6 6 0 1 1 6 0A6 6 0 1 1 -6 0zM-4 4L4 -4',
  append: 'M-7 -5H7V5H-7z',
  heartbeat: 'M-3.5 0A3.5 3.5 0 1 1 3.5 0A3.5 3.5 0 1 1 -3.5 0z',
  ack: 'M-4.5 0A4.5 4.5 0 1 1 4.5 0A4.5 4.5 0 1 1 -4.5 0z',
  reply: 'M-4 -4H4V4H-4z',
  probe: 'M0 -5L5 0L0 5L-5 0z',
  snapshot: 'M-7 -7H7V7H-7z',
  client: 'M0 -7L7 6H-7z',
  move: 'M-7 -5H3L8 0L3 5H-7z',
  other: 'M-4 -4H4V4H-4z',
};

/** The cross that marks a lost message or a cut link. */
export const LOST_SHAPE = 'M-6 -6L6 6M6 -6L-6 6';

/** The families that are drawn as outlines. */
export const HOLLOW: ReadonlySet<Family> = new Set<Family>(['ack', 'reply', 'no', 'probe']);
