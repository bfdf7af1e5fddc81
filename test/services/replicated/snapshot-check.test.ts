import type { MessagePort } from 'node:worker_threads';
import { test } from 'tap';
import type { UserStateMachine } from '../../../src/services/replicated/plain-machine.js';
import {
  initialOf,
  mayBeStub,
  RestoreCheck,
  type Sample,
  sampleOf,
} from '../../../src/services/replicated/snapshot-check.js';
import { CheckedGate, type Verdict } from '../../../src/services/replicated/snapshot-gate.js';

class Counter {
  total = 0;
  apply(): number {
    return ++this.total;
  }
  snapshot(): unknown {
    return { total: this.total };
  }
  restore(state: unknown): void {
    Object.assign(this, state);
  }
}

type Create = () => UserStateMachine;

/** Applies an operation in one copy of a module, and restores the state in `copy`. */
function problemOf(create: Create, copy: Create): unknown {
  const machine = create();
  const initial = initialOf(machine);
  const check = new RestoreCheck(copy, initialOf(copy()));
  machine.apply(1, {} as never);
  const sample = sampleOf(machine, { initial, hasApplied: true });
  return mayBeStub(sample) ? 'stub' : check.problemOf(sample);
}

test('snapshot check: finds stubs and exceptions, also in a single shared instance', (t) => {
  const cases: readonly (readonly [Partial<UserStateMachine>, RegExp | null])[] = [
    [{}, null],
    [{ snapshot: () => {} }, /undefined/],
    [{ snapshot: () => ({}) }, /stub/],
    [{ snapshot: () => JSON.parse('') }, /threw an exception/],
    [{ restore: () => {} }, /different data/],
    [{ restore: () => JSON.parse('') }, /threw an exception/],
  ];
  for (const [methods, expected] of cases) {
    const create = () => Object.assign(new Counter(), methods);
    const shared = create();
    const same = () => shared;
    for (const problem of [problemOf(create, create), problemOf(same, same)]) {
      if (expected === null) t.equal(problem, null);
      else t.match(problem, expected);
    }
  }
  t.end();
});

test('snapshot check: compares classes by name, wherever they are in the state', (t) => {
  const cycle = (it: object): object => {
    const list: unknown[] = [it];
    list.push(list);
    return list;
  };
  const places: readonly ((it: object) => unknown)[] = [
    (it) => it,
    (it) => ({ inner: [1, it] }),
    (it) => new Map([['key', it]]),
    (it) => new Map([[it, 1]]),
    (it) => new Set(['first', it]),
    cycle,
  ];
  for (const place of places) {
    const moduleThat = (restores: 'class' | 'data') => (): UserStateMachine => {
      class Money {
        cents = 1;
      }
      let state: unknown = null;
      return {
        apply: () => (state = place(new Money())),
        snapshot: () => state,
        restore: (data) => (state = restores === 'class' ? place(new Money()) : data),
      };
    };
    t.equal(problemOf(moduleThat('class'), moduleThat('class')), null, String(place));
    t.match(problemOf(moduleThat('data'), moduleThat('data')), /another class/, String(place));
  }
  t.end();
});

test('snapshot check: restore() may change the order of keys, and copy a shared object', (t) => {
  const create = (): UserStateMachine => {
    let state: unknown = null;
    const both = { a: 1, b: [2] };
    return {
      apply: () => (state = { x: both, y: both, set: new Set([1, 'z']) }),
      snapshot: () => state,
      restore: () => (state = { set: new Set(['z', 1]), y: { b: [2], a: 1 }, x: { ...both } }),
    };
  };
  t.equal(problemOf(create, create), null);
  t.end();
});

test('snapshot check: finds a field that toJSON() omits', (t) => {
  class User {
    logins = 0;
    toJSON(): string {
      return 'user';
    }
  }
  const create = (): UserStateMachine => {
    let users: User[] = [];
    return {
      apply: () => users.push(Object.assign(new User(), { logins: 1 })),
      snapshot: () => users,
      restore: (names) => (users = (names as string[]).map(() => new User())),
    };
  };
  t.match(problemOf(create, create), /different data/);
  t.end();
});

function gateOf(state: { isInitial: boolean; losses?: Set<string> }) {
  const counts = { samples: 0, snapshots: 0 };
  const bytes = new Uint8Array(0);
  const gate = new CheckedGate(
    (): Sample => ({ bytes, kinds: new Map(), hasApplied: true, losses: new Set(), ...state }),
    (allowed) => state.losses?.isSubsetOf(allowed) ?? true,
  );
  const listeners: ((verdict: Verdict) => void)[] = [];
  const port = {
    on: (_: string, listener: (verdict: Verdict) => void) => listeners.push(listener),
    postMessage: () => counts.samples++,
  };
  const take = (): void => {
    if (gate.allows()) counts.snapshots++;
  };
  const connect = () => gate.connect(port as unknown as MessagePort, take);
  return { counts, take, connect, receive: (verdict: Verdict) => listeners[0]?.(verdict) };
}

test('snapshot gate: a snapshot waits for a pass, with one sample at a time', (t) => {
  const { counts, take, connect, receive } = gateOf({ isInitial: false });
  take();
  connect();
  take();
  t.same(counts, { samples: 1, snapshots: 0 });
  receive('unchecked');
  t.same(counts, { samples: 2, snapshots: 0 }, 'the state may have changed since the sample');
  receive('unchecked');
  t.same(counts, { samples: 2, snapshots: 0 }, 'an idle replica sends no more');
  take();
  receive('passed');
  take();
  t.same(counts, { samples: 3, snapshots: 2 });
  t.end();
});

test('snapshot gate: a pass of the initial state allows no other state', (t) => {
  const state = { isInitial: true };
  const { counts, take, connect, receive } = gateOf(state);
  connect();
  take();
  receive('passedInitial');
  t.same(counts, { samples: 1, snapshots: 1 });
  state.isInitial = false;
  take();
  t.same(counts, { samples: 2, snapshots: 1 });
  receive({ passedOnce: new Set() });
  take();
  t.same(counts, { samples: 3, snapshots: 2 }, 'code that has failed needs a pass each time');
  t.end();
});

test('snapshot gate: each state with instances of classes needs its own pass', (t) => {
  const losses = new Set<string>();
  const { counts, take, connect, receive } = gateOf({ isInitial: false, losses });
  connect();
  receive('passed');
  take();
  t.same(counts, { samples: 0, snapshots: 1 });
  losses.add('Money');
  take();
  t.same(counts, { samples: 1, snapshots: 1 });
  losses.add('URL');
  receive({ passedOnce: new Set(['Money']) });
  t.same(counts, { samples: 2, snapshots: 1 }, 'a class has arrived during the check');
  receive({ passedOnce: new Set(losses) });
  take();
  t.same(counts, { samples: 3, snapshots: 2 });
  losses.clear();
  receive({ passedOnce: new Set() });
  take();
  t.same(counts, { samples: 3, snapshots: 4 }, 'plain data still needs no check');
  t.end();
});
