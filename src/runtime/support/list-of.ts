/** Lists names in a message, however many there are. */

const LISTED_MAX = 10;

/** For example `'a', 'b' and 40 more`. `count` is the total, if `names` is only a sample. */
export function listOf(names: readonly string[], count = names.length): string {
  const listed = names.slice(0, LISTED_MAX).map((name) => `'${name}'`);
  const more = count - listed.length;
  return listed.join(', ') + (more > 0 ? ` and ${more} more` : '');
}
