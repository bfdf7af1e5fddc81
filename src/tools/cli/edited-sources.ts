/** Finds the files of a user's module that have been edited while it runs. */
import { statSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { sourcesOf, sourceText } from '../../runtime/loader/sources.js';

/**
 * Returns a function that lists the files that have changed since this call. Finding the imports
 * takes about a second, so that waits until then, and only their times can be compared.
 */
export function editedSources(file: string): () => string[] {
  const entry = resolve(file);
  const text = sourceText(entry);
  const startedMs = Date.now();
  const isEdited = (path: string): boolean => {
    if (path === entry) return sourceText(entry) !== text;
    return (statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? 0) > startedMs;
  };
  return () => {
    const paths = new Set<string>();
    sourcesOf(entry, (path) => paths.add(path));
    return [...paths].filter(isEdited).map((path) => relative('.', path));
  };
}
