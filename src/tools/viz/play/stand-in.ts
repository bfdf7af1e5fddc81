/** Inert values that replace the imports, globals and arguments that a machine's file lacks. */

/** The text of a stand-in, such as `‹Status·Idle›`. XState would split a name at a dot. */
export const STAND_IN_TEXT = /‹[^›]*›/;
const NAME_LENGTH_MAX = 80;
/** A stand-in iterates over this many items, which is enough for `[state, send, actor]`. */
const ITEMS = 3;
/** A stand-in is truthy, so a loop such as `while (queue.next())` would never end. */
const USES_MAX = 200_000;

const standIns = new WeakSet<object>();

/** Counts the uses of all stand-ins. Compare the count to learn whether some code has used one. */
export const standInUses = { count: 0 };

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
  const derived = (suffix: string): object => standIn((name + suffix).slice(-NAME_LENGTH_MAX));
  const fieldOf = (key: string | symbol): unknown => {
    if (key === Symbol.toPrimitive) return (hint: string) => (hint === 'number' ? NaN : text);
    if (key === Symbol.iterator) {
      return () => Array.from({ length: ITEMS }, (_, at) => Reflect.get(proxy, at)).values();
    }
    if (typeof key === 'symbol') return undefined;
    if (isModule) return key === 'then' ? undefined : standIn(key === 'default' ? name : key);
    if (key === 'toJSON' || key === 'toString') return () => text;
    if (key === 'forEach') return (visit: (...given: unknown[]) => void) => visit(proxy, 0, proxy);
    return key === 'then' ? thenOf(name) : derived(`.${key}`);
  };
  // A bound function can be called and constructed, and has no fixed `prototype`.
  const target = Object.bind(null);
  for (const key of ['name', 'length']) Reflect.deleteProperty(target, key);
  const proxy: object = new Proxy(target, {
    get(_, key): unknown {
      if (Object.hasOwn(target, key)) return used(Reflect.get(target, key));
      if (!fields.has(key)) fields.set(key, fieldOf(key));
      return used(fields.get(key));
    },
    // The receiver differs for an instance of a class that extends a stand-in.
    set: (_, key, value, receiver) =>
      receiver === proxy ? Boolean(fields.set(key, value)) : Reflect.set({}, key, value, receiver),
    apply: (_, __, given) => used(derived(`(${given.filter((it) => typeof it === 'string')})`)),
    construct: (_, __, type) => used(type === proxy ? derived('') : Object.create(type.prototype)),
    has: (_, key) => used(Object.hasOwn(target, key)),
    ownKeys: () => used(Reflect.ownKeys(target)),
  });
  // A spread copies this key, which shows that the copy is incomplete.
  Reflect.set(target, text, proxy);
  standIns.add(proxy);
  return proxy;
}

/** Counts one use of a stand-in, and returns the result of that use. */
export function used<T>(result: T): T {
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
