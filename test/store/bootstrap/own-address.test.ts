/** Which address a restarting member uses. The letters are hosts. */
import { test } from 'tap';
import { type AddressFlags, findOwnAddress } from '../../../src/store/bootstrap/own-address.js';

const at = (hosts: string): string[] => [...hosts].map((host) => `${host}:6370`);
const STORED = { dataDir: 'data', cluster: 'ours', place: 'a:6370', peers: at('bc') };

/** The addresses in `own` reach the server, and `z` belongs to another cluster. */
function find(flags: Partial<AddressFlags>, own: readonly string[]) {
  return findOwnAddress({ join: at('abc'), peerPort: 6370, ...flags }, STORED, async (place) => {
    if (own.includes(place)) return 'self';
    return place === 'z:6370' ? { cluster: 'theirs' } : { failure: 'connection refused' };
  });
}

test('a member uses the best address that reaches it', async (t) => {
  const cases: readonly (readonly [string, Partial<AddressFlags>, string[], string])[] = [
    ['nothing has changed', {}, at('a'), 'a:6370'],
    ['--join lists only others', { join: at('b') }, at('a'), 'a:6370'],
    ['--join lists new members', { join: at('adef') }, at('a'), 'a:6370'],
    ['its port is forwarded', { peerPort: 1 }, ['a:6370', 'a:1'], 'a:6370'],
    ['it is behind a NAT', { advertise: 'a:6370' }, [], 'a:6370'],
    ['it has moved', { join: at('xbc') }, at('x'), 'x:6370'],
    ['its host has a new name', { join: at('xbc') }, at('ax'), 'x:6370'],
    ['all have moved', { join: at('wxy') }, at('x'), 'x:6370'],
    ['it has taken the name of b', { advertise: 'b:6370' }, at('b'), 'b:6370'],
    ['b has left its name too', { join: at('bxc') }, at('b'), 'b:6370'],
    ['--join is a load balancer', { join: at('l') }, at('al'), 'a:6370'],
    ['its port has changed', { peerPort: 1 }, ['a:1'], 'a:1'],
    ['it advertises an address', { advertise: 'x:6370' }, at('ax'), 'x:6370'],
    ['one address is stale', { join: at('abz') }, at('a'), 'a:6370'],
  ];
  for (const [what, flags, own, place] of cases) t.same(await find(flags, own), { place }, what);
});

test('a member reports an address that does not reach it', async (t) => {
  t.match(await find({}, []), { place: 'a:6370', warning: /if the server has moved/ });
  const advertise = 'x:6370';
  t.match(await find({ advertise }, at('a')), { place: 'a:6370', warning: /--advertise x:6370/ });
  t.match(await find({ advertise }, []), { place: advertise, warning: /connection refused/ });
  t.match(await find({ join: at('l') }, []), {
    place: 'a:6370',
    warning: /if the server has moved/,
  });
  await t.rejects(find({ join: at('az') }, at('a')), { code: 'USAGE', message: /cluster theirs/ });
});

test('a member waits for DNS before it settles on a doubtful address', async (t) => {
  t.match(await find({}, at('b')), { place: 'b:6370', waiting: /DNS .* --advertise b:6370/ });
  t.match(await find({ join: at('xbc') }, []), {
    place: 'a:6370',
    waiting: /does not name this server \(x:6370/,
  });
});
