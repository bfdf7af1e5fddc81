import { test } from 'tap';
import { createMachine, sendTo } from 'xstate';
import { defineSystem, peer } from '../../../src/services/system/index.js';
import { testSystem } from '../../../src/tools/system-test/index.js';

test('testSystem: an endless exchange of messages is an error', async (t) => {
  const to = (name: string) => ({
    machine: createMachine({ on: { ping: { actions: sendTo(peer(name), { type: 'ping' }) } } }),
  });
  const system = testSystem(defineSystem({ actors: { a: to('b'), b: to('a') } }));
  const message = /no time passes.*\nThe last 20 of \d+ steps:\n(.*\n){19}.*$/;
  await t.rejects(system.actors.a.send({ type: 'ping' }), { code: 'LIMIT', message });
});
