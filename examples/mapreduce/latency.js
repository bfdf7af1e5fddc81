/**
 * A MapReduce app that summarizes access logs by route. Each line of a log has a method, a path,
 * a status and a latency in milliseconds: `GET /orders/42 200 12`.
 */

/** Lines are independent, so several workers can share a large file. */
export const splittable = true;

export function map(_file, contents, emit) {
  for (const [, method, path, ms] of contents.matchAll(/^(\w+) (\S+) \d{3} (\d+)$/gm)) {
    emit(`${method} ${path.replaceAll(/\/\d+\b/g, '/:id')}`, Number(ms));
  }
}

export function reduce(_route, values) {
  const sorted = values.toSorted((a, b) => a - b);
  const median = sorted[Math.floor(sorted.length / 2)];
  return `requests=${sorted.length} median=${median}ms max=${sorted.at(-1)}ms`;
}
