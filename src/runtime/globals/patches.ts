/** Replaces properties of shared objects, such as the globals, and restores them later. */
export type Callable = (...given: never[]) => unknown;

export class Patches {
  readonly #undos: (() => void)[] = [];

  /** The property may be inherited. The owner may be absent, as `process` is in a browser. */
  define(owner: object | undefined, name: string, descriptor: PropertyDescriptor): void {
    if (owner === undefined) return;
    const before = Object.getOwnPropertyDescriptor(owner, name);
    Reflect.defineProperty(owner, name, { configurable: true, ...descriptor });
    this.#undos.push(() => {
      if (before === undefined) Reflect.deleteProperty(owner, name);
      else Reflect.defineProperty(owner, name, before);
    });
  }

  /** A proxy keeps the function's name and properties, such as `hrtime.bigint`. */
  intercept(
    owner: object | undefined,
    name: string,
    apply: NonNullable<ProxyHandler<Callable>['apply']>,
  ): void {
    // Node.js 26.0 has no `randomUUIDv7`.
    if (owner === undefined || !(name in owner)) return;
    const value = new Proxy(Reflect.get(owner, name) as Callable, { apply });
    this.define(owner, name, { value, writable: true });
  }

  undo(): void {
    for (const undo of this.#undos.splice(0).reverse()) undo();
  }
}
