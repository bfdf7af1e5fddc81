/**
 * Finds the imported names that a file of the project does not export. In compiled code, such a
 * name would be undefined, and a transition would lose its guard or its target without an error.
 */
import type { AnyStateMachine } from 'xstate';
import type { Bundle, BundledFile } from './bundle.js';
import { isStandIn, standIn, standInUses } from './stand-in.js';

/** A compiled imported name: `_guards.isPaid`, or a member that `IMPORT_NAMES` has marked. */
const ACCESS = /(?<=\b(?=_)|\.[\w$]+\*\/ ?)([\w$]+)\.([\w$]+)/g;
/** A compiled import: its variable, its specifier, and the alias for `import * as`. */
const IMPORT = /\bvar ([\w$]+) = [\w (]*\("(.*?)"\)+;(?:var ([\w$]+) = \1;)?/g;

export class MissingExports {
  /** The error message for the first missing name that any code has read. */
  firstRead: string | undefined;
  readonly #missing: Record<'code' | 'name' | 'access' | 'message', string>[] = [];

  /** Adds a stand-in for each missing name. That is no error yet: the name may be a type's. */
  add(bundle: Bundle, importer: BundledFile, id: string, exports: object): void {
    const { code } = importer;
    const imports = [...code.matchAll(IMPORT)].filter((it) => it[2] === id);
    for (const [access, owner, name = ''] of code.matchAll(ACCESS)) {
      if (!imports.some((it) => it[1] === owner || it[3] === owner)) continue;
      if (Object.keys(exports).includes(name) || mayExport(bundle, importer, id, name)) continue;
      const message = `the machine uses '${name}', which '${id}' does not export; fix the import`;
      this.#missing.push({ code, name, access, message });
      const get = (): unknown => {
        this.firstRead ??= message;
        return standInUses.mode === 'withoutMissing' ? undefined : standIn(`missing ${name}`);
      };
      Reflect.defineProperty(exports, name, { get, configurable: true });
    }
  }

  /** Returns an error message if a missing name is in the machine, or among its other `inputs`. */
  usedBy({ config, implementations }: AnyStateMachine, inputs: unknown): string | undefined {
    if (this.#missing.length === 0) return undefined;
    const texts = textsIn([config, implementations, inputs], new Set());
    return this.#missing.find(({ code, name, access }) => {
      const isInCode = (it: string) => it.match(ACCESS)?.includes(access) && code.includes(it);
      return texts.some((it) => isInCode(it) || it.split(/[‹›·(]/).includes(`missing ${name}`));
    })?.message;
  }
}

/** Follows `export *` in the code, because a file in an import cycle has not yet run all of it. */
function mayExport(bundle: Bundle, importer: BundledFile, id: string, name: string): boolean {
  const files = new Set([bundle[Number(importer.imports[id])]]);
  for (const file of files) {
    if (!file?.isOwn || !file.isModule) return true;
    const { code, imports } = file;
    if (code.includes(`exports.${name} = `) || code.includes(`(exports, "${name}"`)) return true;
    for (const [, variable, from = ''] of code.matchAll(IMPORT)) {
      if (code.includes(`Object.keys(${variable})`)) files.add(bundle[Number(imports[from])]);
    }
  }
  return false;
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
