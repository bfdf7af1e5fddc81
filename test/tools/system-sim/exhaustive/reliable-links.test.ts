// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** The exhaustive search of systems with reliable links. */
import { test } from 'tap';
import { sender } from '../../../../src/services/system/index.js';
import { x } from '../runs.js';
import { actor, explored, replayed, send, storyFound } from './explored.js';

const PERSIST = { persist: true };
const CRASHES = { crash: true, delay: true };
const QUEUE_LIMIT = /no request or timeout while one of its queues holds two equal messages/;

const append = x.assign({ got: ({ context, event }: any) => context.got + event.type });
const recorder = (more = PERSIST) =>
  actor({ context: { got: '' }, on: { x: { actions: append }, y: { actions: append } } }, more);

/** Sends these messages in its second step. */
function sending(...sends: unknown[]) {
  const states = { idle: { after: { 10: 'sent' } }, sent: { entry: sends } };
  return actor({ initial: 'idle', states }, PERSIST);
}

test('exhaustive: a reliable link delivers each message once and in order, despite crashes', async (t) => {
  const config = {
    lossy: false,
    actors: { a: sending(send('b', 'x'), send('b', 'y')), b: recorder() },
    invariant: ({ b }: any) => 'xy'.startsWith(b.context.got),
    eventually: ({ b }: any) => b.context.got === 'xy',
    faults: CRASHES,
  };
  t.has(explored(config), { verdict: 'complete', eventually: 'all' });
  for (const lossy of [true, ['a'], ['b']])
    t.has(explored({ ...config, lossy }), { verdict: 'failed' });
});

test('exhaustive: the messages of an actor to itself outlast its crash', async (t) => {
  const states = { idle: { entry: send('a', 'x'), on: { x: 'done' } }, done: {} };
  const config = {
    lossy: false,
    actors: { a: actor({ initial: 'idle', states }, PERSIST) },
    eventually: ({ a }: any) => a.matches('done'),
    faults: CRASHES,
  };
  t.has(explored(config), { verdict: 'complete' });
  t.has(explored({ ...config, lossy: true }), { verdict: 'failed' });
});

test('exhaustive: a crash in a step keeps its reliable messages, and loses the others', async (t) => {
  const config = {
    actors: { a: sending(send('c', 'x'), send('b', 'y')), b: recorder(), c: recorder() },
    lossy: ['c'],
    faults: { crash: ['a'], delay: true },
  };
  t.has(explored({ ...config, eventually: ({ b }: any) => b.context.got === 'y' }), {
    verdict: 'complete',
  });
  const story = storyFound({ ...config, eventually: ({ c }: any) => c.context.got === 'x' });
  t.match(story, /x from a to c will not leave.*b ends with got y/);
});

test('exhaustive: a downtime delays a message even without the fault delay', async (t) => {
  const asking = { entry: send('b', 'ask'), on: { answer: 'answered' }, after: { 100: 'late' } };
  const config = {
    lossy: false,
    actors: {
      a: actor({ initial: 'asking', states: { asking, answered: {}, late: {} } }, PERSIST),
      b: actor({ on: { ask: { actions: x.sendTo(sender, { type: 'answer' }) } } }, PERSIST),
    },
    invariant: ({ a }: any) => !a.matches('late'),
  };
  t.has(explored(config), { verdict: 'finished', sampled: ['time'] });
  t.match(storyFound({ ...config, faults: { crash: ['b'] } }), /b crashes.*a times out/);
  t.match(storyFound({ ...config, faults: { crash: ['a'] } }), /a crashes.*restarts.*a times out/);
  t.match(replayed({ ...config, faults: { crash: true } }, 'c1,m1.0.0'), /b is down/);
  t.match(replayed({ ...config, faults: { crash: true } }, 'c1,r1+50,m1.0.0+40'), /is late/);
  t.equal(replayed({ ...config, faults: { crash: true } }, 'c1,r1+50,m1.0.0+1'), undefined);
});

test('exhaustive: a permanent crash can keep a stored message from its receiver', async (t) => {
  const story = storyFound({
    lossy: false,
    actors: { a: sending(send('b', 'x'), send('c', 'x')), b: recorder(), c: recorder() },
    eventually: ({ b, c }: any) => b.context.got === c.context.got,
    faults: { permanentCrash: ['a'] },
  });
  t.match(story, /x from a to \w never arrives, because its sender stays down/);
});

test('exhaustive: two equal messages in a queue limit requests and timeouts', async (t) => {
  const b = actor({ on: { x: {} } }, PERSIST);
  const asked = {
    lossy: false,
    actors: { a: actor({ on: { go: { actions: send('b', 'x') } } }, PERSIST), b },
  };
  const beating = { on: { entry: send('b', 'x'), after: { 10: { target: 'on', reenter: true } } } };
  const timed = {
    lossy: false,
    actors: { a: actor({ initial: 'on', states: beating }, PERSIST), b },
  };
  for (const config of [{ ...asked, requests: { a: ['go'] } }, timed]) {
    t.match(explored({ ...config, faults: CRASHES }), {
      verdict: 'finished',
      limits: [QUEUE_LIMIT],
    });
  }
  const limited = { ...asked, requests: { a: [{ send: 'go', times: 4 }] }, faults: CRASHES };
  t.has(explored(limited), { verdict: 'complete' }, 'a request with `times` needs no limit');
});

test('exhaustive: the limit leaves out no timeout that cannot lengthen a queue', async (t) => {
  const waiting = { on: { x: 'done' }, after: { 100: 'late' } };
  const config = {
    lossy: false,
    actors: {
      a: actor({ entry: [send('b', 'x'), send('b', 'x')] }, PERSIST),
      b: actor({ initial: 'waiting', states: { waiting, done: {}, late: {} } }, PERSIST),
    },
    faults: CRASHES,
  };
  t.has(explored(config), { verdict: 'complete' });
  t.has(explored({ ...config, invariant: ({ b }: any) => !b.matches('late') }), {
    verdict: 'failed',
  });
});
