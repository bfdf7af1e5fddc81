/**
 * Makes concurrent imports of a file wait until the file has run. jiti treats every import of a
 * file that is still loading as circular, and returns exports that are not yet assigned.
 */

const firstImports = new Map<string, Promise<unknown>>();
const inFlight = new Set<{ readonly importer: string; readonly path: string }>();

/** Calls `load` after the first import of `path` has ended, unless this import is circular. */
export async function importInOrder<T>(
  importer: string,
  path: string,
  load: () => Promise<T>,
): Promise<T> {
  if (waitsFor(path, importer)) return await load();
  const first = firstImports.get(path);
  const loading = Promise.resolve(first).then(load);
  if (first === undefined) firstImports.set(path, loading);
  const entry = { importer, path };
  inFlight.add(entry);
  try {
    return await loading;
  } finally {
    inFlight.delete(entry);
    if (first === undefined) firstImports.delete(path);
  }
}

function waitsFor(start: string, goal: string): boolean {
  // The loop also visits the files that it adds to the set.
  const reached = new Set([start]);
  for (const file of reached) {
    for (const { importer, path } of inFlight) if (importer === file) reached.add(path);
  }
  return reached.has(goal);
}
