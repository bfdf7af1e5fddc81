// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** The search shares one module among all actors and runs, and must still run the same program. */
import { test } from 'tap';
import { actor, explored, send } from './exhaustive/explored.js';
import { search, x } from './runs.js';

const { freeze } = Object;
const visitor = (...types: string[]) => {
  return actor({ after: { 500: { actions: types.map((it) => send('door', it)) } } });
};
const invariant = ({ door }: any) => !door.context.isBad;

test('module data: the object given to assign stays as it is, and each actor gets a copy', (t) => {
  for (const protect of [(it: object) => it, freeze]) {
    const initial = protect({ items: [] });
    const clear = x.assign(initial);
    const add = ({ context }: any) => context.items.push('tea');
    const cart = actor({ context: initial, entry: add, after: { 5: { actions: [clear, add] } } });
    const hasOne = ({ a, b }: any) => [a, b].every((it) => it.context.items.length === 1);
    const config = { actors: { a: cart, b: cart }, invariant: hasOne };
    t.match(search(config, { seeds: 3 }), { failures: [], warnings: [] });
    t.match(explored(config), { verdict: 'complete' });
    t.strictSame(initial, { items: [] });
    t.equal(clear.assignment, initial);
  }
  t.end();
});

test('module data: a frozen constant keeps its identity, and another one is copied', (t) => {
  const configOf = (open: object) => {
    const go = {
      guard: ({ context }: any) => context.mode === open,
      actions: x.assign({ isBad: true }),
    };
    const door = actor({ context: {}, on: { open: { actions: x.assign({ mode: open }) }, go } });
    return { actors: { door, other: door, visitor: visitor('open', 'go') }, invariant };
  };
  const frozen = configOf(freeze({ labels: freeze(['open']) }));
  t.match(search(frozen), { failures: [/^invariant/], warnings: [] });
  t.match(explored(frozen), { verdict: 'failed' });
  for (const open of [freeze({ labels: ['open'] }), new Map([[1, 2]])]) {
    t.match(search(configOf(open)), { failures: [], warnings: [] });
  }
  t.end();
});

test('module data: the exhaustive search tells a constant from equal data', (t) => {
  const [open, twin] = [freeze({ label: 'open' }), freeze({ label: 'open' })];
  const look = {
    guard: ({ context }: any) => context.mode !== open,
    actions: x.assign({ isBad: true }),
  };
  const verdictOf = (context: unknown, change: unknown, faults = {}) => {
    const door = actor({ context, on: { change: { actions: change }, look } }, { persist: true });
    const actors = { door, visitor: visitor('change', 'look') };
    return explored({ actors, invariant, faults }).verdict;
  };
  for (const context of [{ mode: open }, () => ({ mode: open })]) {
    t.equal(verdictOf(context, []), 'complete');
    t.equal(verdictOf(context, [], { crash: ['door'] }), 'failed');
    for (const mode of [twin, () => twin, () => freeze({ ...open })]) {
      t.equal(verdictOf(context, x.assign({ mode })), 'failed');
    }
  }
  t.end();
});

test('module data: frozen data that a step creates is compared by value', (t) => {
  const count = x.assign({ at: ({ context }: any) => freeze({ n: (context.at.n + 1) % 3 }) });
  const counting = { after: { 5: { target: 'counting', reenter: true, actions: count } } };
  const context = () => ({ at: freeze({ n: 0 }) });
  const door = actor({ context, initial: 'counting', states: { counting } });
  t.match(explored({ actors: { door }, invariant }), { verdict: 'complete', states: 3 });
  t.end();
});
