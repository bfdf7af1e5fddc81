/**
 * Finds the imported names that a file of the project does not export. In compiled code, such a
 * name would be undefined, and a transition would lose its guard or its target without an error.
 */
import type { AnyStateMachine } from 'xstate';
import { COMPONENT_FILE } from '../../../runtime/loader/assets.js';
import type { BundledFile } from './bundle.js';
import { isStandIn, standIn } from './stand-in.js';

/** The compiled form of an imported name, such as `_guards.isPaid`. */
const ACCESS = /\b(_\w+)\.([\w$]+)/g;

export class MissingExports {
  readonly #missing: Record<'code' | 'id' | 'name' | 'access', string>[] = [];

  /** Adds a stand-in for each missing name. That is no error yet: the name may be a type's. */
  add({ code }: BundledFile, id: string, exports: object): void {
    // The compiler of a framework adds exports to a component.
    if (COMPONENT_FILE.test(id)) return;
    const imports = [...code.matchAll(/\bvar (_\w+) = [\w (]*\("(.*?)"\)/g)];
    const variable = imports.find((it) => it[2] === id)?.[1];
    for (const [access, owner, name = ''] of code.matchAll(ACCESS)) {
      if (owner !== variable || {}.propertyIsEnumerable.call(exports, name)) continue;
      this.#missing.push({ code, id, name, access });
      Reflect.defineProperty(exports, name, {
        value: standIn(`missing ${name}`),
        configurable: true,
      });
    }
  }

  /** Returns an error message if a missing name is in the machine, or among its other `inputs`. */
  usedBy({ config, implementations }: AnyStateMachine, inputs: unknown): string | undefined {
    if (this.#missing.length === 0) return undefined;
    const texts = textsIn([config, implementations, inputs], new Set());
    const found = this.#missing.find(({ code, name, access }) => {
      const isInCode = (it: string) => it.match(ACCESS)?.includes(access) && code.includes(it);
      return texts.some((it) => isInCode(it) || it.split(/[‹›·(]/).includes(`missing ${name}`));
    });
    if (found === undefined) return undefined;
    return `the machine uses '${found.name}', which '${found.id}' does not export; fix the import`;
  }
}

/** Returns all keys, strings, stand-ins and functions as text. No getter runs. */
function textsIn(value: unknown, seen: Set<unknown>): string[] {
  if (typeof value === 'string' || isStandIn(value)) return [String(value)];
  if (Object(value) !== value || seen.has(value)) return [];
  seen.add(value);
  const texts = Object.entries(Object.getOwnPropertyDescriptors(value)).flatMap(([key, field]) => {
    return field.enumerable ? [key, ...textsIn(field.value, seen)] : [];
  });
  return typeof value === 'function' ? [String(value), ...texts] : texts;
}
