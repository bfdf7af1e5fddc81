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
import {
  CheckedGate,
  type CheckRequest,
  type Verdict,
} from '../../../src/services/replicated/snapshot-gate.js';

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

/** The state is one byte. `sampled` and `written` list the states that have left the replica. */
function gateOf(state: { value: number; isPlain: boolean }) {
  const sampled: number[] = [];
  const written: number[] = [];
  let prepared = 0;
  const encode = () => Uint8Array.of(state.value);
  const gate = new CheckedGate({
    sample: (): Sample => ({
      bytes: encode(),
      kinds: new Map(),
      hasApplied: true,
      isInitial: false,
    }),
    encodePlain: () => (state.isPlain ? encode() : undefined),
    prepare: (bytes) => (prepared = bytes[0] as number),
  });
  const listeners: ((verdict: Verdict) => void)[] = [];
  const port = {
    on: (_: string, listener: (verdict: Verdict) => void) => listeners.push(listener),
    postMessage: ({ sample }: CheckRequest) => 'bytes' in sample && sampled.push(...sample.bytes),
  };
  const capture = () => {
    const value = prepared;
    return () => void written.push(value);
  };
  const take = (value = state.value): void => {
    state.value = value;
    if (gate.allows(capture)) capture()();
  };
  const connect = () => gate.connect(port as unknown as MessagePort, take);
  const receive = (verdict: Verdict) => listeners[0]?.(verdict);
  return { sampled, written, take, connect, receive };
}

test('snapshot gate: a snapshot waits for a pass, with one sample at a time', (t) => {
  const { sampled, written, take, connect, receive } = gateOf({ value: 1, isPlain: true });
  take();
  connect();
  take(2);
  t.same(sampled, [1]);
  receive('unchecked');
  t.same(sampled, [1, 2], 'the state may have changed since the sample');
  receive('unchecked');
  t.same([sampled, written], [[1, 2], []], 'an idle replica sends no more');
  take(3);
  receive('passed');
  receive({ passedSample: 3 });
  take(4);
  t.same(sampled, [1, 2, 3]);
  t.same(written, [3, 4]);
  t.end();
});

test('snapshot gate: the pass of one sample allows no other state', (t) => {
  const { sampled, written, take, connect, receive } = gateOf({ value: 1, isPlain: true });
  connect();
  take();
  take(2);
  receive({ passedSample: 1 });
  t.same(written, [1], 'the state has changed during the check');
  take(3);
  receive('unchecked');
  take(4);
  receive({ passedSample: 2 });
  t.same(written, [1], 'the pass of an earlier sample does not count');
  receive({ passedSample: 3 });
  t.same(sampled, [1, 3, 4]);
  t.same(written, [1, 4]);
  t.end();
});

test('snapshot gate: each state with instances of classes needs its own pass', (t) => {
  const state = { value: 1, isPlain: true };
  const { sampled, written, take, connect, receive } = gateOf(state);
  connect();
  receive('passed');
  take();
  state.isPlain = false;
  take(2);
  take(3);
  t.same([sampled, written], [[2], [1]]);
  receive({ passedSample: 1 });
  state.isPlain = true;
  take(4);
  t.same([sampled, written], [[2], [1, 2, 4]], 'plain data still needs no check');
  t.end();
});
