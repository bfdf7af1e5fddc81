/**
 * The simulator gives a check the members of a family in the order of their creation. A state of
 * the search does not have that order, so a check that iterates over members runs in each order.
 */

/** Returns replacements for the methods of a map or a set that reveal its order. */
export function watchedIterators(
  onIteration: (collection: Set<unknown>) => void,
): PropertyDescriptorMap {
  const methods: PropertyDescriptorMap = {};
  for (const name of ['entries', 'keys', 'values', 'forEach', Symbol.iterator]) {
    methods[name] = {
      value(this: Set<unknown>, ...args: unknown[]): unknown {
        onIteration(this);
        return Object.getPrototypeOf(this)[name].apply(this, args);
      },
    };
  }
  return methods;
}

/** The order of the members in one call of a check. Order 0 leaves each map as it is. */
export class MemberOrder {
  /** The number of orders of the families over which the check has iterated. */
  count = 1;
  /** The unused digits of the order's number. Each digit selects one of the remaining members. */
  #digits: number;

  constructor(number: number) {
    this.#digits = number;
  }

  /** Makes the map take its order at its first iteration. */
  watch<T>(members: Map<string, T>): Map<string, T> {
    if (members.size < 2) return members;
    let isArranged = false;
    const arrangeOnce = (): void => {
      if (isArranged) return;
      isArranged = true;
      this.#arrange(members);
    };
    return Object.defineProperties(members, watchedIterators(arrangeOnce));
  }

  #arrange<T>(members: Map<string, T>): void {
    const remaining = [...members];
    members.clear();
    for (let base = remaining.length; base > 0; base--) {
      for (const [key, member] of remaining.splice(this.#digits % base, 1))
        members.set(key, member);
      this.#digits = Math.floor(this.#digits / base);
      this.count *= base;
    }
  }
}
