/** State paths: the keys from the root to a state, joined by dots. The root's path is ''. */

/** Joins keys into a path. As in XState, a backslash escapes a dot or backslash in a key. */
export function pathOf(keys: readonly string[]): string {
  return keys.map((key) => key.replaceAll(/[.\\]/g, '\\$&')).join('.');
}

/** True if `path` is a descendant of `ancestor`. */
export function isInside(path: string, ancestor: string): boolean {
  return path !== ancestor && (ancestor === '' || path.startsWith(`${ancestor}.`));
}

/** True if `path` is `ancestor` or one of its descendants. */
export function isWithin(path: string, ancestor: string): boolean {
  return path === ancestor || isInside(path, ancestor);
}

/** Returns the paths of the active states in an XState state value, parents first. */
export function activePaths(value: unknown, above: readonly string[] = []): string[] {
  if (typeof value === 'string') return [pathOf([...above, value])];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, below]) => {
    return [pathOf([...above, key]), ...activePaths(below, [...above, key])];
  });
}
