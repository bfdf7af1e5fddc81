/** Formats operations for reports. */
import type { Operation } from './operation.js';
import { visibleJson, visibleText } from './visible-text.js';

const CLIP = 60;

/** Examples: `put "v"`, `get -> "v"`, `put-if "v" version 3 -> error version`. */
export function describeOperation({ op, value, version, result }: Operation): string {
  const asked = [visibleText(op)];
  if (value !== undefined && value !== null) asked.push(clip(visibleJson(value)));
  if (typeof version === 'number') asked.push(`version ${version}`);
  if (result === null) return `${asked.join(' ')} -> ?`;
  const answer: string[] = [];
  if (!result.ok) answer.push(`error ${visibleText(String(result.error ?? ''))}`.trim());
  else if (op === 'get' || (result.value !== undefined && result.value !== null)) {
    answer.push(clip(visibleJson(result.value ?? null)));
  }
  if (typeof result.version === 'number') answer.push(`version ${result.version}`);
  return answer.length === 0 ? asked.join(' ') : `${asked.join(' ')} -> ${answer.join(' ')}`;
}

/**
 * Shortens a long value. It keeps mostly the end, because appends change the end. It also keeps the
 * first escape of the omitted part, which may be the only difference from another value.
 */
export function clip(text: string): string {
  if (text.length <= CLIP) return text;
  const [from, to] = [characterStart(text, 10), characterStart(text, text.length + 11 - CLIP)];
  const omitted = /\\u[0-9a-f]{4}/.exec(text.slice(from, to)) ?? [];
  return [text.slice(0, from), ...omitted, text.slice(to)].join('…');
}

/** Moves an offset back, so that a cut does not split an escape or a surrogate pair. */
function characterStart(text: string, at: number): number {
  const partial = /(?:\\(?:u[0-9a-f]{0,3})?|[\ud800-\udbff])$/.exec(text.slice(at - 5, at));
  return at - (partial?.[0].length ?? 0);
}
