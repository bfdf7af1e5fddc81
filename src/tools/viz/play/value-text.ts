/** Formats any value of a user's machine on one line, including values that JSON cannot hold. */
import { kindOf } from '../../../runtime/structured/built-ins.js';
import { isTemporalClass } from '../../../runtime/structured/temporal.js';
import { isStandIn } from './stand-in.js';

/** The rest of a larger value is shown as `…`. */
const VALUES_MAX = 2000;

export function valueText(root: unknown): string {
  let budget = VALUES_MAX;
  const format = (value: unknown, parents: readonly unknown[]): string => {
    if (typeof value === 'string') return JSON.stringify(value);
    if (typeof value === 'bigint') return `${value}n`;
    if (typeof value === 'function') return isStandIn(value) ? String(value) : '[function]';
    if (typeof value !== 'object' || value === null) return String(value);
    if (parents.includes(value)) return '[circular]';
    if (value instanceof Date) return `Date(${value.toJSON()})`;
    if (isTemporalClass(kindOf(value))) return `${kindOf(value)}(${value})`;
    if ([Error, RegExp, URL].some((type) => value instanceof type)) return String(value);
    if ('sessionId' in value && 'send' in value && 'id' in value) return `[actor ${value.id}]`;
    const inner = (it: unknown): string => format(it, [...parents, value]);
    if (Array.isArray(value)) return `[${list(value, inner)}]`;
    if (value instanceof Set) return `Set {${list(value, inner)}}`;
    if (value instanceof Map) return `Map {${list(value, (it) => it.map(inner).join(' => '))}}`;
    return `{${list(Object.entries(value), ([key, it]) => `${key}: ${inner(it)}`)}}`;
  };
  const list = <T>(items: Iterable<T>, textOf: (item: T) => string): string => {
    const texts: string[] = [];
    for (const item of items) {
      if (--budget < 0) return [...texts, '…'].join(', ');
      texts.push(textOf(item));
    }
    return texts.join(', ');
  };
  try {
    return format(root, []);
  } catch (error) {
    return `[a getter threw ${error}]`;
  }
}

export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : valueText(error);
}
