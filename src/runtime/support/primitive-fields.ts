/**
 * Selects the fields that every copy of an error keeps. Libraries attach their requests to errors,
 * with the credentials, so a copy leaves out other objects.
 */

/** A symbol does not count, because no copy can hold one. */
export function isPrimitive(value: unknown): boolean {
  return Object(value) !== value && typeof value !== 'symbol';
}

/** Skips a getter that throws, as some do once the connection of a request has closed. */
export function primitiveFieldsOf(error: object): [key: string, value: unknown][] {
  return Object.keys(error).flatMap((key): [string, unknown][] => {
    try {
      const value = Reflect.get(error, key);
      return isPrimitive(value) ? [[key, value]] : [];
    } catch {
      return [];
    }
  });
}
