/** Formats lists for messages. */

const LISTED_MAX = 10;

/** `a, b and c`, or `none` for an empty list. */
export function listText(items: readonly string[], conjunction = 'and'): string {
  const last = items.at(-1) ?? 'none';
  return items.length > 1 ? `${items.slice(0, -1).join(', ')} ${conjunction} ${last}` : last;
}

/** `a, b and 40 more`, where `shown` is the start of a list that has `count` items. */
export function shortList(shown: readonly string[], count: number): string {
  const more = count - shown.length;
  return shown.join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** For example `'a', 'b' and 40 more`. `count` is the total, if `names` is only a sample. */
export function listOf(names: readonly string[], count = names.length): string {
  const quoted = names.slice(0, LISTED_MAX).map((name) => `'${name}'`);
  return shortList(quoted, count);
}
