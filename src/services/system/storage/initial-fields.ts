/**
 * The names of the fields of an actor's initial context. Each record lists them as one string, so
 * that a start can tell which fields an edit has added or removed. The context itself cannot show
 * that, because steps add and delete fields too.
 */
export function listOfFields(context: unknown): string {
  return JSON.stringify(hasFields(context) ? Object.keys(context) : []);
}

export function fieldsInList(list: string): string[] {
  return JSON.parse(list);
}

/** A context may also be an array, whose items are not fields. */
export function hasFields(context: unknown): context is Record<string, unknown> {
  return typeof context === 'object' && context !== null && !Array.isArray(context);
}
