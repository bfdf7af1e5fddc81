import * as fc from 'fast-check';
import { test } from 'tap';
import { LeaderPorts } from '../../../src/services/redis/cluster/leader-ports.js';

const SERVERS = ['@a', '@b', '@c'];

function tell(from: LeaderPorts, to: LeaderPorts): void {
  const address = { host: from.own, port: SERVERS.indexOf(from.own) };
  if (from !== to) to.hear(from.own, { address, claims: from.claims });
}

test('LeaderPorts: clients are never redirected in a loop, however stale each server is', async (t) => {
  const step = fc.tuple(fc.constantFrom('elect', 'tell', 'tell', 'lose'), fc.nat(2), fc.nat(2));
  let longest = 0;
  const property = fc.property(fc.array(step, { minLength: 40 }), (steps) => {
    const ports = SERVERS.map((server) => new LeaderPorts(server));
    return steps.every(([what, first, second], term) => {
      const [one, other] = [ports[first], ports[second]] as [LeaderPorts, LeaderPorts];
      if (what === 'elect') one.claim({ gid: 1, term, server: one.own });
      else if (what === 'tell') tell(one, other);
      else other.lose(one.own);
      const asked: number[] = [];
      for (let at = second; at >= 0; at = ports[at]?.elsewhere(1)?.port ?? -1) {
        if (asked.includes(at)) return false;
        longest = Math.max(longest, asked.push(at));
      }
      return true;
    });
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
  t.equal(longest, 3, 'some were sent on twice');
});

test('LeaderPorts: the slots of an unavailable server are assigned to a live one', async (t) => {
  const [a, b, c] = [new LeaderPorts('@a'), new LeaderPorts('@b'), new LeaderPorts('@c')];
  a.claim({ gid: 1, term: 4, server: '@a' });
  for (const from of [a, b, c]) for (const to of [a, b, c]) tell(from, to);
  t.equal(c.elsewhere(1)?.host, '@a');
  for (const port of [b, c]) port.lose('@a');
  t.same([b.serverOf(1), c.serverOf(1), c.elsewhere(1)], ['@b', '@b', undefined]);
  c.keep(['@b'], []);
  c.claim({ gid: 1, term: 1, server: '@c' });
  t.equal(c.serverOf(1), '@c', 'the terms of a group start over when it rejoins');
});
