/** Keeps an actor's initial data unchanged. */
import { copyData } from '../../../../actors/copy-data.js';
import { builtInClassOf } from '../../../runtime/structured/built-ins.js';
import { isPlainObject, visitObjects } from '../../../runtime/structured/visit-objects.js';

/**
 * Returns the data as it was before any action changed it. One start uses one such function.
 * `origin` says whether the module has declared the data, or a function has just returned it.
 */
export type FreshData = <T>(data: T, origin: 'declared' | 'returned') => T;

/** Each start gets its own copy, because other actors and later starts use the same module. */
export function copiedData(): FreshData {
  const copies = new Map<object, object>();
  return (data, origin) => {
    // A new closure or instance may refer to the objects next to it, which copies would not be.
    const isCopied = origin === 'declared' || !holdsCode(data);
    return isCopied ? copyData(data, copies) : data;
  };
}

function holdsCode(data: unknown): boolean {
  let isFound = false;
  visitObjects(data, (object) => {
    isFound ||= !isPlainObject(object) && builtInClassOf(object) === undefined;
  });
  return isFound;
}
