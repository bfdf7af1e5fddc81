/** Helpers that format times and sentences. */

import type { Micros } from '../../../../actors/ports.js';

/** Adds a full stop and capitalizes the first word, unless that word is a name such as `n1`. */
export function sentence(text: string): string {
  const isName = /^\w*\d/.test(text);
  const begun = isName ? text : text.slice(0, 1).toUpperCase() + text.slice(1);
  return /[.?!”]$/.test(begun) ? begun : `${begun}.`;
}

/** Formats a time as `12.345 s`. Zoomed-in views pass more digits. */
export function timeText(micros: Micros, digits = 3): string {
  return `${(micros / 1_000_000).toFixed(digits)} s`;
}

/** Formats a duration, in milliseconds if it is under a second. */
export function durationText(micros: Micros): string {
  return micros < 1_000_000 ? `${Math.round(micros / 1000)} ms` : timeText(micros, 1);
}
