/** Builds an app from the exports of a user's module, and warns of exports that have no effect. */
import { isNear } from '../../runtime/support/misspelt.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import type { App } from './app.js';
import { WrongExportsError } from './attempt-errors.js';

/** The alternatives for each phase. An app uses the first one that its module exports. */
const MAPPERS = ['mapBytes', 'map', 'mapStream'];
const REDUCERS = ['reduce', 'reduceIterator'];
const OPTIONAL = ['combine', 'partition', 'splittable'];

/** Returns false if the app may come from a default export that is a class or a factory. */
export function hasAppExports(module: UserModule): boolean {
  const has = (name: string) => module.named(name) !== undefined;
  return ['map', 'mapBytes', 'reduce'].some(has) || ['mapStream', 'reduceIterator'].every(has);
}

/** Throws WrongExportsError if the exports are invalid. */
export function appOf(name: string, module: UserModule): App {
  const functionsOf = (names: readonly string[]) =>
    names.filter((it) => typeof module.named(it) === 'function');
  const missing = (names: readonly string[], problem: string): never => {
    throw new WrongExportsError([`${name} ${problem}`, ...misspellings(module, names)].join('; '));
  };
  const mapper =
    functionsOf(MAPPERS)[0] ??
    missing(MAPPERS, 'exports no function map (or mapBytes or mapStream)');
  const reducer =
    functionsOf(REDUCERS)[0] ??
    missing(
      REDUCERS,
      'exports no function reduce (or reduceIterator); ' +
        'to keep all pairs, export (key, values) => values',
    );
  const [combine, partition, splittable] = OPTIONAL.map((it) => module.named(it));
  if (combine !== undefined && combine !== 'sum' && typeof combine !== 'function') {
    throw new WrongExportsError(`${name}: combine must be a function or 'sum'`);
  }
  if (partition !== undefined && typeof partition !== 'function') {
    throw new WrongExportsError(`${name}: partition must be a function (key, partitions) → number`);
  }
  if (mapper === 'mapStream' && splittable === true) {
    throw new WrongExportsError(
      `${name}: mapStream reads whole files, so remove splittable; or export map instead, which ` +
        'then receives runs of whole lines',
    );
  }
  const ignored = functionsOf(['mapStream', 'reduceIterator'])
    .filter((it) => it !== mapper && it !== reducer)
    .map((it) => `${it} is ignored; to use it, remove ${it === 'mapStream' ? mapper : reducer}`);
  const absent = OPTIONAL.filter((it) => module.named(it) === undefined);
  const names = [mapper, reducer, 'combine', 'partition'];
  const exportWarnings = [...ignored, ...misspellings(module, absent)].map(
    (it) => `${name}: ${it}`,
  );
  const used = names.map((it) => [it, module.named(it)]);
  const granularity = splittable === true ? 'lines' : 'files';
  return { name, granularity, output: 'pairs', exportWarnings, ...Object.fromEntries(used) };
}

/** Describes each export that resembles one of the names, as `splitable` and `partitioner` do. */
function misspellings(module: UserModule, names: readonly string[]): string[] {
  const exported = new Set(module.entries().map(([name]) => name));
  return [...exported].flatMap((name) => {
    if (names.includes(name)) return [];
    const isMeant = (it: string) => isNear(name, it) || isNear(name, `${it}er`);
    // `isNear` ignores the suffix `Bytes`, so `map` must be tried before `mapBytes`.
    const meant = names.toSorted().find(isMeant);
    return meant === undefined ? [] : `the export '${name}' is ignored; did you mean '${meant}'?`;
  });
}
