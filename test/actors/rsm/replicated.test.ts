import { test } from 'tap';
import { encodeAppend, encodeGet } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { runQueries } from '../../../actors/rsm/reads.js';
import { Replicated, SESSION_WINDOW } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { decodeAnswer, encodeCommands, encodeOpenSession } from '../../../actors/rsm/wire.js';

const SESSION = 1;

function opened(): Replicated {
  const state = new Replicated(new KvMachine(), new Sessions(1_000_000));
  state.apply(1, encodeOpenSession(), false);
  return state;
}

function append(first: number, ...numbers: readonly number[]): Uint8Array {
  const commandOf = (number: number) => {
    return encodeAppend('k', new TextEncoder().encode(`${number};`), false);
  };
  const commands = numbers.map((number) => [number, commandOf(number)] as const);
  return encodeCommands({ session: SESSION, first, commands });
}

function valueIn(state: Replicated): string {
  const context = { index: 0, timeMicros: 0, nowMicros: 0 };
  const result = state.machine.read(encodeGet('k'), context) as Uint8Array;
  return new TextDecoder().decode(result.subarray(9));
}

/** Which commands of a batch were answered. */
function answered(answer: Uint8Array | undefined): readonly boolean[] {
  const decoded = decodeAnswer(answer as Uint8Array);
  if (decoded.status !== 'done') throw new Error(decoded.status);
  return decoded.results.map((result) => result !== undefined);
}

test('rsm: each command of a partly repeated batch is deduplicated separately (thesis §6.3)', (t) => {
  const state = opened();
  t.same(answered(state.apply(2, append(1, 3, 4), true)), [true, true]);
  t.same(answered(state.apply(3, append(1, 1, 2, 3), true)), [true, true, true]);
  t.equal(valueIn(state), '3;4;1;2;', 'a duplicate is answered without being executed');
  t.same(answered(state.apply(4, append(3, 5), true)), [true]);
  t.same(answered(state.apply(5, append(1, 1, 3, 6), true)), [false, true, true]);
  t.equal(valueIn(state), '3;4;1;2;5;6;', 'below the first of a later batch nothing is known');
  t.end();
});

test('rsm: a number beyond the window of its session is never executed', (t) => {
  const state = opened();
  const [last, beyond] = [SESSION_WINDOW + 4, SESSION_WINDOW + 5];
  t.same(answered(state.apply(2, append(5, beyond, last), true)), [false, true]);
  t.equal(valueIn(state), `${last};`);
  t.end();
});

test('rsm: a replica that sends no replies reaches the same state (S19)', (t) => {
  const [leader, follower] = [opened(), opened()];
  const entries = [append(1, 2, 3), append(1, 1, 2), append(3, 3, 4), append(1, 1, 5)];
  for (const [at, entry] of entries.entries()) {
    t.ok(leader.apply(at + 2, entry, true));
    t.equal(follower.apply(at + 2, entry, false), undefined);
  }
  t.same(follower.snapshot(), leader.snapshot());
  t.end();
});

test('rsm: a full reply omits results, and a retry gets them without executing again', (t) => {
  const result = new Uint8Array(5 * 2 ** 20);
  let applied = 0;
  const apply = (): Uint8Array => {
    applied++;
    return result;
  };
  const machine = { apply, read: () => result, snapshot: () => result, restore: () => {} };
  const state = new Replicated(machine, new Sessions(1_000_000));
  state.apply(1, encodeOpenSession(), false);
  t.same(answered(state.apply(2, append(1, 1, 2, 3), true)), [true, true]);
  t.same(answered(state.apply(3, append(3, 3), true)), [true]);
  t.equal(applied, 3);
  const queries = ['a', 'b', 'c'].map((key) => encodeGet(key));
  t.equal(runQueries(machine, queries, { index: 3, timeMicros: 0, nowMicros: 0 })?.length, 2);
  t.end();
});
