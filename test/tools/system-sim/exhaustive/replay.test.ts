// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { formatPath, parsePath } from '../../../../src/tools/system-sim/exhaustive/path.js';
import { x } from '../runs.js';
import { actor, explored, lease, replayed, send, storyFound } from './explored.js';

test('replay: a false finding for the correct lease needs a late timer, and is refused', (t) => {
  // a holds the lock, and its timer is held back until the server has granted the lock to b.
  const path = 'i0,m0.1.0,m1.0.0,t2.0+300,t2.0+300,t2.0+300,t0.0+100,t2.0+200,m0.2.4,m2.0.0';
  const correct = lease(500);
  t.match(replayed(correct, path), /^path.timing: .*timer \(after 500\) of a is late/);
  const mayBeLate = { ...correct, faults: { loss: true, delay: ['a'] } };
  t.equal(replayed(mayBeLate, path), 'invariant: both hold');
  t.match(explored(correct), { verdict: 'finished', sampled: ['time'], unconfirmed: 0 });
  t.match(explored(mayBeLate), { failure: 'invariant: both hold' });
  t.match(explored(lease(1500)), { failure: 'invariant: both hold' });
  t.end();
});

const talkers = {
  a: actor({ entry: [send('b', 'one'), send('b', 'two')] }),
  b: actor({}),
};
const timers = { a: actor({ after: { 100: {}, 200: {} } }) };
const invoker = {
  actors: { a: actor({ invoke: { id: 'io', src: x.fromPromise(async () => 0) } }) },
  stubs: { io: () => 0 },
};

/** Each path, and the faults of which it needs one. */
const NEEDS: [what: string, config: any, path: string, faults: string[]][] = [
  ['a duplicate', { actors: talkers }, 'm1.0.0,m1.0.0', ['duplicate']],
  ['a skipped message', { actors: talkers }, 'm1.0.1', ['loss', 'reorder']],
  ['a swap', { actors: talkers }, 'm1.0.1,m1.0.0', ['reorder']],
  ['a late message', { actors: talkers }, 'm1.0.0+50', ['reorder', 'delay']],
  ['a missing message', { actors: talkers }, 'v0+50', ['loss', 'reorder', 'delay']],
  ['a late timer', { actors: timers }, 't0.0+150', ['delay']],
  ['an early timer', { actors: timers }, 't0.0+50', []],
  ['swapped timers', { actors: timers }, 't0.1+200', []],
  ['a late stub', invoker, 's0.0+50', ['delay']],
  ['a restart', { actors: talkers }, 'c1,r1', ['crash']],
  ['an unsent message', { actors: talkers }, 'u0.1', ['crash', 'permanentCrash']],
  ['a permanent crash', { actors: talkers }, 'p0', ['permanentCrash']],
  ['two permanent crashes', { actors: talkers }, 'p0,p1', []],
  ['an unknown actor', { actors: talkers }, 'm9.0.0', []],
];

test('replay: each move is accepted only with a fault that allows it', (t) => {
  const all = ['loss', 'duplicate', 'reorder', 'delay', 'crash', 'permanentCrash'];
  for (const [what, config, path, needed] of NEEDS) {
    const isAccepted = (fault: string) => !replayed({ ...config, faults: { [fault]: true } }, path);
    t.same(all.filter(isAccepted), needed, what);
  }
  t.end();
});

test('replay: the story names what is late or missing, and changes in place', (t) => {
  const push = ({ context, event }: any) => context.seen.push(event.type);
  const b = actor({
    context: { seen: [] },
    on: { one: { actions: push }, two: { actions: push } },
  });
  const seeing = (events: string) => ({
    actors: { ...talkers, b },
    invariant: (actors: any) => actors.b.context.seen.join() !== events,
    faults: { reorder: true },
  });
  t.match(storyFound(seeing('two,one')), /FAULT: one from a to b is delayed.*seen = \[two, one\]/);
  t.match(storyFound(seeing('two')), /still in flight: one from a to b .*seen = \[two\]/);
  const io = {
    id: 'io',
    src: x.fromPromise(async () => 0),
    onDone: [{ guard: x.stateIn('late'), target: '.bad' }],
  };
  const states = { early: { after: { 100: 'late' } }, late: {}, bad: {} };
  const slow = {
    ...invoker,
    actors: { a: actor({ invoke: io, initial: 'early', states }) },
    faults: { delay: true },
  };
  const invariant = ({ a }: any) => !a.matches('bad');
  t.match(storyFound({ ...slow, invariant }), /FAULT: a has waited long for the \w+ of io/);
  t.end();
});

test('replay: the text of a path keeps every move, and malformed texts are refused', (t) => {
  const text = 'k2=A_0020b,q3.1,s3.0:1.4_12_0,i0:3.012,m1.0.12+1,t0.1:4.+199.25,u2.1,e0+60000';
  t.equal(formatPath(parsePath(text) ?? []), text);
  for (const bad of ['', 'x0', 'm', 'm1,', 'm1.0+', 't0:1._3', 'k1=a b', 'm1+99999999999999']) {
    t.equal(parsePath(bad), undefined, bad);
  }
  t.end();
});
