/** Validates the objects that a user passes to `defineSystem`. */
import { usage } from '../../runtime/support/errors.js';
import { isNear } from '../../runtime/support/misspelt.js';

/**
 * Any unknown field is refused, because a check that never runs would let every seed pass. A string
 * in `fields` is the `typeOf` that the field must have.
 */
export function checkFields(where: string, given: object, fields: Record<string, unknown>): void {
  const names = Object.keys(fields);
  if (typeOf(given) !== 'object') {
    throw usage(`${where} needs an object with the fields ${names.join(', ')}`);
  }
  for (const [name, value] of Object.entries(given)) {
    if (!names.includes(name)) {
      const meant = names.find((it) => isNear(name, it) || name.startsWith(it));
      const advice = meant ? `did you mean '${meant}'?` : `its fields are ${names.join(', ')}`;
      throw usage(`${where} has no field '${name}'; ${advice}`);
    }
    const wanted = fields[name];
    if (typeof wanted === 'string' && value !== undefined && typeOf(value) !== wanted) {
      throw usage(`'${name}' of ${where} must be of type ${wanted}, not ${typeOf(value)}`);
    }
  }
}

export function typeOf(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}
