/** Which command lines may restart a member of a cluster. */
import { test } from 'tap';
import {
  type AddressFlags,
  checkAddressFlags,
  type StoredMember,
} from '../../src/bootstrap/flag-check.js';

const at = (hosts: string): string[] => [...hosts].map((host) => `${host}:6370`);
const FIRST: AddressFlags = { join: at('abc'), peerPort: 6370 };
const A: StoredMember = {
  dataDir: 'data',
  name: 'a',
  place: 'a:6370',
  peers: at('bc'),
  first: FIRST,
};

const CONTRADICTIONS: readonly (readonly [Partial<AddressFlags>, RegExp])[] = [
  [{ peerPort: 7000 }, /^--peer-port is 7000, .* know 'a' at a:6370: use --peer-port 6370/],
  [{ advertise: 'x:6370' }, /^--advertise is x:6370, .* know 'a' at a:6370/],
  [{ join: at('bcx') }, /^--join lists x:6370 instead of this server/],
  [{ join: at('axy') }, /^--join is a:6370,x:6370,y:6370, .* cluster a:6370,b:6370,c:6370/],
];

test('the first command line restarts a member, however the cluster has changed', async (t) => {
  const firsts: readonly AddressFlags[] = [
    FIRST,
    { join: at('abc'), peerPort: 7000 },
    { join: at('abc'), peerPort: 6370, advertise: 'unused:1' },
    { join: ['balancer:1'], peerPort: 7000, advertise: 'a:6370' },
  ];
  for (const first of firsts) {
    for (const peers of ['bc', 'bcde', 'b', '', 'xy'].map(at)) {
      t.equal(checkAddressFlags(first, { ...A, peers, first }), undefined);
      const current = { ...first, join: [A.place, ...peers] };
      t.equal(checkAddressFlags(current, { ...A, peers, first }), undefined, 'or the members');
    }
  }
});

test('flags that contradict the data directory are refused by name', async (t) => {
  for (const [flags, message] of CONTRADICTIONS) {
    t.throws(() => checkAddressFlags({ ...FIRST, ...flags }, A), { code: 'USAGE', message });
  }
});

test('flags that may be right do not stop the server', async (t) => {
  t.match(checkAddressFlags({ ...FIRST, join: at('abcd') }, A), /^ignoring d:6370 in --join/);
  const alone = { ...A, peers: [], first: { ...FIRST, join: at('a') } };
  t.match(checkAddressFlags(FIRST, alone), /^ignoring b:6370,c:6370/);
  const forwarded = { ...FIRST, peerPort: 7000, advertise: A.place };
  t.equal(checkAddressFlags(forwarded, A), undefined);
  const ofOlderRelease = { ...A, first: undefined };
  t.match(checkAddressFlags({ ...FIRST, peerPort: 7000 }, ofOlderRelease), /^--peer-port is 7000/);
});
