/** Formats operations for reports. */
import type { Operation } from './operation.js';

const CLIP = 60;

/** Examples: `put "v"`, `get -> "v"`, `put-if "v" version 3 -> error version`. */
export function describeOperation({ op, value, version, result }: Operation): string {
  const asked = [op];
  if (value !== undefined && value !== null) asked.push(clip(JSON.stringify(value)));
  if (typeof version === 'number') asked.push(`version ${version}`);
  if (result === null) return `${asked.join(' ')} -> ?`;
  const answer: string[] = [];
  if (!result.ok) answer.push(`error ${result.error ?? ''}`.trim());
  else if (op === 'get' || (result.value !== undefined && result.value !== null)) {
    answer.push(clip(JSON.stringify(result.value ?? null)));
  }
  if (typeof result.version === 'number') answer.push(`version ${result.version}`);
  return answer.length === 0 ? asked.join(' ') : `${asked.join(' ')} -> ${answer.join(' ')}`;
}

/** Shortens a long value. It keeps mostly the end, because appends change the end. */
export function clip(text: string): string {
  return text.length <= CLIP ? text : `${text.slice(0, 10)}…${text.slice(11 - CLIP)}`;
}
