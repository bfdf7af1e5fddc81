/** Helpers that format times and sentences. */

import type { Micros } from '../../../../actors/ports.js';
import { durationText as delayText } from '../../../runtime/chart-model/labels.js';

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

/** Formats a duration: in milliseconds under a second, and like a chart's delay from a minute. */
export function durationText(micros: Micros): string {
  if (micros >= 60_000_000) return delayText(1000 * Math.round(micros / 1_000_000));
  return micros < 1_000_000 ? `${Math.round(micros / 1000)} ms` : timeText(micros, 1);
}
