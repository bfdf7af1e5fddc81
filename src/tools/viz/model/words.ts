/** Helpers that format lists, counts, times and sentences. */
import type { Micros } from '../../../../actors/ports.js';

/** Formats names as `n1, n2 and n3`, or `nobody` for an empty list. */
export function listText(names: readonly string[]): string {
  const last = names.at(-1);
  if (last === undefined) return 'nobody';
  return names.length === 1 ? last : `${names.slice(0, -1).join(', ')} and ${last}`;
}

/** Formats a count with its noun: `1 vote`, `2 votes`. */
export function countText(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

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

/** Rewrites a request's result in the plural if the request concerned several groups. */
export function answerText(message: string): string {
  return message.replace(/^group (\d+(?:,\d+)+) (join|leave)s/, (_, gids: string, verb: string) => {
    return `groups ${listText(gids.split(','))} ${verb}`;
  });
}
