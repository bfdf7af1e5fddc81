/**
 * Tracks the starts of one store within this thread. A hot reload starts it again without closing
 * the earlier handle, and the newest start must then run the timers and messages, because it has
 * the edited machines. The list is global, because a reload may load this module again too.
 */

interface Start {
  readonly store: string;
  readonly machines: readonly string[];
}

const KEY: unique symbol = Symbol.for('conclave.durable.starts');

/** `isSuperseded` returns whether a later start, which is still open, has the machine too. */
export function registerStart(own: Start): {
  readonly isSuperseded: (machine: string) => boolean;
  readonly end: () => void;
} {
  const shared = globalThis as { [KEY]?: Start[] };
  shared[KEY] ??= [];
  const starts = shared[KEY];
  starts.push(own);
  return {
    isSuperseded: (machine) => {
      return (
        own !== starts.findLast((it) => it.store === own.store && it.machines.includes(machine))
      );
    },
    end: () => void starts.splice(starts.indexOf(own), 1),
  };
}
