/** Inert values that replace the imports, globals and arguments that a machine's file lacks. */

/** The text of a stand-in, such as `‹Status·Idle›`. XState would split a name at a dot. */
export const STAND_IN_TEXT = /‹[^›]*›/;
const NAME_LENGTH_MAX = 80;
/** A stand-in iterates over this many items, which is enough for `[state, send, actor]`. */
const ITEMS = 3;
/** A stand-in is truthy, so a loop such as `while (queue.next())` would never end. */
const USES_MAX = 200_000;

/** Reading one of these fields starts a loop over a list. */
const LOOP_FIELD =
  /^(length|forEach|map|flatMap|filter|reduce|find|some|every|entries|keys|values)$/;

const standIns = new WeakSet<object>();

/** The uses of stand-ins and environment variables since the bundle has started to load. */
export const standInUses = {
  /** Compare the count to learn whether some code has used a stand-in. */
  count: 0,
  /** The name of the first one that the project's code has used. */
  first: undefined as string | undefined,
  /** The stand-ins in the project's loops and calculations, and its unbundled imports. */
  iterated: new Set<string>(),
  /** The stand-ins that any code has called, or read a field of. Others may decide a condition. */
  inspected: new Set<string>(),
  /**
   * A `reversed` run sets all variables, and has undefined for the other stand-ins and for tested
   * globals. A run `withoutMissing` has undefined for the names that a file does not export.
   */
  mode: 'normal' as 'normal' | 'reversed' | 'withoutMissing',
};

/** Runs code that is not the project's. */
export function outsideProject<T>(run: () => T): T {
  const { first, iterated } = standInUses;
  standInUses.iterated = new Set();
  try {
    return run();
  } finally {
    Object.assign(standInUses, { first, iterated });
  }
}

export function isStandIn(value: unknown): boolean {
  return standIns.has(value as object);
}

/**
 * Returns a value that accepts any use, and whose fields and results are stand-ins too. `known` has
 * its real fields. The fields of a module are named without the module.
 */
export function standIn(name: string, known: object = {}, { isModule = false } = {}): object {
  const text = `‹${name.replaceAll('.', '·')}›`;
  const fields = new Map<PropertyKey, unknown>(Object.entries(known));
  const derived = (suffix: string) => unknownValue((name + suffix).slice(-NAME_LENGTH_MAX));
  const use = <T>(result: T, { isLoop = false } = {}): T => {
    standInUses.inspected.add(name);
    if (isLoop) standInUses.iterated.add(text);
    return used(name, result);
  };
  const fieldOf = (key: string | symbol): unknown => {
    if (key === Symbol.toPrimitive) {
      return (hint: string) => (hint === 'number' ? use(NaN, { isLoop: true }) : text);
    }
    if (key === Symbol.iterator) {
      return function* () {
        for (let at = 0; at < ITEMS; at++) yield Reflect.get(proxy, at);
        // Destructuring stops before this line.
        use(undefined, { isLoop: true });
      };
    }
    if (typeof key === 'symbol') return undefined;
    if (isModule) return unknownValue(key === 'default' ? name : key);
    if (key === 'toJSON' || key === 'toString') return () => text;
    if (key === 'forEach') return (visit: (...given: unknown[]) => void) => visit(proxy, 0, proxy);
    return key === 'then' ? thenOf(name) : derived(`.${key}`);
  };
  // A bound function can be called and constructed, and has no fixed `prototype`.
  const target = Object.bind(null);
  for (const key of ['name', 'length']) Reflect.deleteProperty(target, key);
  const proxy: object = new Proxy(target, {
    get(_, key): unknown {
      // An import reads these fields, even if the file never uses the module.
      if (isModule && (key === 'then' || key === '__esModule')) return key !== 'then' || undefined;
      if (Object.hasOwn(target, key)) return use(Reflect.get(target, key));
      if (!fields.has(key)) fields.set(key, fieldOf(key));
      return use(fields.get(key), { isLoop: LOOP_FIELD.test(String(key)) });
    },
    // The receiver differs for an instance of a class that extends a stand-in.
    set: (_, key, value, receiver) =>
      receiver === proxy ? Boolean(fields.set(key, value)) : Reflect.set({}, key, value, receiver),
    apply: (_, __, given) => use(derived(`(${given.filter((it) => typeof it === 'string')})`)),
    construct: (_, __, type) => use(type === proxy ? standIn(name) : Object.create(type.prototype)),
    has: (_, key) => use(Object.hasOwn(target, key)),
    // `export *` lists the keys of a module.
    ownKeys: () => use(Reflect.ownKeys(target), { isLoop: !isModule }),
  });
  // A spread copies this key, which shows that the copy is incomplete.
  Reflect.set(target, text, proxy);
  standIns.add(proxy);
  return proxy;
}

/** Returns a stand-in for a value that a condition may test. See `standInUses.mode`. */
export function unknownValue(name: string, known?: object): object | undefined {
  const { mode, inspected } = standInUses;
  return mode === 'reversed' && !inspected.has(name) ? undefined : standIn(name, known);
}

/** Counts one use of a stand-in, and returns the result of that use. */
export function used<T>(name: string, result: T): T {
  standInUses.first ??= name;
  if (++standInUses.count % USES_MAX === 0) throw new Error('a loop over a stand-in does not end');
  return result;
}

/** Lets an `await` continue, but never calls a callback of the user. */
function thenOf(name: string): (resolve: (value: object) => void) => object {
  return (resolve) => {
    const isAwait = resolve?.name === '' && String(resolve).includes('[native code]');
    // biome-ignore lint/suspicious/noThenProperty: the awaited value must not be awaited again
    if (isAwait) resolve(standIn(name, { then: undefined }));
    return standIn(name);
  };
}
