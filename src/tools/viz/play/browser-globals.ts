/** Stand-ins for the globals that a front-end module uses while it loads. They have no effects. */

const INERT_GLOBALS = [
  ...['addEventListener', 'removeEventListener', 'dispatchEvent', 'requestAnimationFrame'],
  ...['history', 'screen', 'alert', 'indexedDB', 'customElements', 'getComputedStyle'],
  ...['Audio', 'AudioContext', 'Image', 'HTMLElement', 'WebSocket', 'Worker'],
  ...['IntersectionObserver', 'MutationObserver', 'ResizeObserver'],
];

/** Returns new stand-ins, with empty storage. */
export function browserGlobals(): Record<string, unknown> {
  const globals: Record<string, unknown> = {
    ...Object.fromEntries(INERT_GLOBALS.map((name) => [name, inert()])),
    localStorage: emptyStorage(),
    sessionStorage: emptyStorage(),
    document: inert({ cookie: '', title: '', hidden: false, visibilityState: 'visible' }),
    navigator: inert({ userAgent: '', language: 'en-US', languages: ['en-US'], onLine: true }),
    location: new URL('http://localhost/'),
    matchMedia: () => inert({ matches: false }),
    innerWidth: 1280,
    innerHeight: 720,
  };
  const window = new Proxy(globals, {
    get: (own, name: string) => (name in own ? own[name] : realGlobal(name)),
  });
  return Object.assign(globals, { window, self: window });
}

/** A browser's functions, such as `setTimeout`, throw if `this` is not the real window. */
export function realGlobal(name: string): unknown {
  const value = Reflect.get(globalThis, name);
  const isMethod = typeof value === 'function' && !value.prototype && value !== Proxy;
  return isMethod ? value.bind(globalThis) : value;
}

function emptyStorage(): object {
  const items = new Map<string, string>();
  return {
    getItem: (key: string) => items.get(key) ?? null,
    setItem: (key: string, value: unknown) => void items.set(key, String(value)),
    removeItem: (key: string) => void items.delete(key),
    clear: () => items.clear(),
  };
}

/** Returns an object that accepts any call, and whose other fields are such objects too. */
function inert(fields: object = {}): object {
  const known = { ...fields, [Symbol.toPrimitive]: () => '', [Symbol.iterator]: () => [].values() };
  return new Proxy(Object.bind(null), {
    get(_, name): unknown {
      if (name in known) return Reflect.get(known, name);
      // With a `then` method, an `await` would never end.
      return name === 'then' ? undefined : inert();
    },
    set: (_, name, value) => Reflect.set(known, name, value),
    apply: () => inert(),
    construct: () => inert(),
  });
}
