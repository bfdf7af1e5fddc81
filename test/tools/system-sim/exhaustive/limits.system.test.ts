// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Endless systems, in which the exhaustive search runs until it reaches one of its limits. */
import { test } from 'tap';
import { sender } from '../../../../src/services/system/index.js';
import { x } from '../runs.js';
import { actor, chain, counter, explored, send } from './explored.js';

test('model: replies that never end, and change no state, do not hang the search', (t) => {
  const reply = (digit: string) => {
    return x.sendTo(sender, ({ event }: any) => ({ type: 'count', n: (event.n ?? '') + digit }));
  };
  const on = { count: { actions: [reply('0'), reply('1')] } };
  const actors = { a: actor({ entry: send('b', 'count'), on }), b: actor({ on }) };
  const faults = { duplicate: true, reorder: true };
  t.match(explored({ actors, faults }), { verdict: 'inconclusive', reason: /budget/ });
  t.end();
});

test('model: eventually runs with real delays, so equal timeouts block each other', (t) => {
  const node = (other: string, ms: number) => {
    const backoff = {
      after: { [ms]: 'trying' },
      on: { want: { actions: x.sendTo(sender, { type: 'ok' }) } },
    };
    const trying = { entry: send(other, 'want'), on: { ok: 'won' }, after: { 50: 'backoff' } };
    return actor(chain({ backoff, trying, won: {} }));
  };
  const eventually = ({ a, b }: any) => a.matches('won') || b.matches('won');
  const withDelays = (ms: number) => ({
    actors: { a: node('b', 100), b: node('a', ms) },
    eventually,
  });
  t.match(explored(withDelays(100), { budget: 1 }), { failure: /^eventually.*3000 steps/ });
  t.notOk(explored(withDelays(170), { boundMax: 1 }).failure);
  t.end();
});

test('requests: duplicates count only if they keep a bound from finishing', (t) => {
  const states = { 0: { on: { go: '1' } }, 1: { on: { go: '2' } }, 2: { entry: send('a', 'add') } };
  const b = actor({ initial: '0', states });
  const config = { requests: { b: ['go'] }, faults: { duplicate: true, reorder: true } };
  const endless = explored({ ...config, actors: { a: counter(), b } });
  t.match(endless, { verdict: 'bounded', counted: ['request', 'timeout', 'duplicate'] });
  t.ok((endless.bound ?? 0) > 6);
  const idempotent = actor({ on: { add: { actions: x.assign({ isSet: true }) } } });
  const requests = { b: ['go'], c: ['add'] };
  const other = explored({ ...config, requests, actors: { a: idempotent, b, c: counter() } });
  t.same(other.counted, ['request', 'timeout']);
  t.end();
});
