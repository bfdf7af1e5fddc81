import { test } from 'tap';
import { readGob } from '../../../../src/tools/labs/go/gob.js';

/** Go 1.19 wrote this struct. It also has a lower-case field, and a struct in an interface. */
const STRUCT = Buffer.from(
  '6bff81030101044172677301ff8200010901045465726d01040001024f6b01020001044e616d65010c000107456e' +
    '747269657301ff86000105456d70747901ff8800010444617461010a000105526174696f01080001055065657273' +
    '01ff8a0001045768656e01ff8c0000001bff850201010c5b5d6d61696e2e456e74727901ff860001ff84000028ff' +
    '8303010105456e74727901ff8400010201045465726d0104000107436f6d6d616e64011000000013ff8702010105' +
    '5b5d696e7401ff8800010400001fff890401010f6d61705b737472696e675d75696e7401ff8a00010c0106000010' +
    'ff8b0501010454696d6501ff8c00000042ff8201fe0257030501020103696e74040900f91ffffffffffffe000104' +
    '010a6d61696e2e496e6e6572ff8d03010105496e6e657201ff8e00010101014e010400000050ff8e03010e000001' +
    '040001060106737472696e670c040002c3a9000108010a6d61696e2e496e6e6572ff8e03011000000202010201fe' +
    'f83f01010161ffc8010f010000000e7791f70000000000ffff00',
  'hex',
);

test('a struct has all its exported fields, including those that gob leaves out', async (t) => {
  t.same(readGob(STRUCT), {
    Term: -300,
    Ok: false,
    Name: '',
    Entries: [
      { Term: 1, Command: 2 ** 52 - 1 },
      { Term: 2, Command: { N: 7 } },
      { Term: 2, Command: null },
      { Term: 3, Command: 'é' },
      { Term: 4, Command: { N: 8 } },
    ],
    Empty: [],
    Data: '2 bytes',
    Ratio: 1.5,
    Peers: { a: 200 },
    When: '15 bytes',
  });
});

test('a value need not be a struct', async (t) => {
  t.equal(readGob(Buffer.from('03040026', 'hex')), 19);
});

test('bytes that end too early or are corrupt never throw', async (t) => {
  const prefixes = [...STRUCT.keys()].map((length) => readGob(STRUCT.subarray(0, length)));
  t.same(new Set(prefixes), new Set([undefined]));
  t.doesNotThrow(() => {
    for (const at of STRUCT.keys()) readGob(STRUCT.with(at, 0xf8));
  });
});
