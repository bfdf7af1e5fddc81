/** Text as editors, shells and spreadsheets save it. */
import * as zlib from 'node:zlib';
import fc from 'fast-check';
import { test } from 'tap';
import { decodeText, requireEncoding } from '../../../src/runtime/text/text-encoding.js';

const { gzipSync } = zlib;
/** Versions of Node.js before 22.15 have no zstd. */
const { zstdCompressSync } = zlib as { zstdCompressSync?: typeof gzipSync };
const PACKINGS = [gzipSync, ...(zstdCompressSync === undefined ? [] : [zstdCompressSync])];
const LIMITS = { bytesMax: 1e6 };

function utf16(text: string, order: 'le' | 'be'): Buffer {
  const bytes = Buffer.from(text, 'utf16le');
  return order === 'le' ? bytes : bytes.swap16();
}

/** Each says what it is. */
const SAVED: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16, low byte first': (text) => utf16(`\ufeff${text}`, 'le'),
  'UTF-16, high byte first': (text) => utf16(`\ufeff${text}`, 'be'),
};
const line = fc.array(fc.constantFrom('a', 'é', '語', '😀', ' ', '\r\n', '\n', '\t"'), {
  maxLength: 30,
});

test('text: it decodes the same from every encoding, also when compressed', (t) => {
  for (const [name, save] of Object.entries(SAVED)) {
    fc.assert(
      fc.property(line, fc.constantFrom(Buffer.from, ...PACKINGS), (parts, pack) => {
        const text = parts.join('');
        return decodeText(pack(save(text)), LIMITS) === text;
      }),
      { seed: 1, numRuns: 50 },
    );
    const named = decodeText(save('é'), { ...LIMITS, encoding: 'windows-1252' });
    t.equal(
      named,
      name === 'UTF-8' ? 'Ã©' : 'é',
      "a byte order mark overrides the caller's encoding",
    );
  }
  t.end();
});

test('text: an undetectable encoding is refused unless the user names it', (t) => {
  const refused: (readonly [Buffer, RegExp])[] = [
    [Buffer.from('caf\xe9\n', 'latin1'), /^line 1 is not UTF-8:/],
    [Buffer.from([0x61, 10, 0x83, 0x65]), /^line 2 is not UTF-8:/],
    [utf16('one fish', 'le'), /utf-16le without a byte order mark/],
    [utf16('one fish', 'be'), /utf-16be without a byte order mark/],
    [utf16('Čapek\u3000píše\n', 'le'), /utf-16le without a byte order mark/],
    [utf16('語\u3000語語\u3000語\n', 'le'), /UTF-16 without a byte order mark/],
    [utf16('語\u3000語語', 'be'), /UTF-16 without a byte order mark/],
    [Buffer.from([1, 0, 0, 0, 2, 3]), /binary, not text/],
    [Buffer.from('ffd8ffe000104a464946', 'hex'), /binary/],
    [Buffer.from('504b030414000600', 'hex'), /ZIP.*xlsx/],
    [Buffer.from('BZh91AY&SY'), /bunzip2/],
    [Buffer.from('%PDF-1.7\n'), /PDF/],
    [Buffer.from('fffe000061000000', 'hex'), /UTF-32/],
  ];
  if (zstdCompressSync === undefined) {
    refused.push([Buffer.from('28b52ffd0458', 'hex'), /22\.15.*zstd -d/]);
  }
  for (const [file, message] of refused) {
    t.throws(() => decodeText(file, LIMITS), { message });
    t.throws(() => decodeText(gzipSync(file), LIMITS), { message }, 'packed');
  }
  const named: readonly (readonly [string, number[], string])[] = [
    ['latin1', [0x63, 0xe9, 0x80], 'cé€'],
    ['shift_jis', [0x8c, 0xea], '語'],
    ['gb18030', [0xd3, 0xef], '语'],
    ['utf-16le', [0x61, 0], 'a'],
    ['utf-8', [0x61, 0xe9], 'a\ufffd'],
  ];
  for (const [name, bytes, text] of named) {
    const encoding = requireEncoding(name);
    t.equal(decodeText(Buffer.from(bytes), { ...LIMITS, encoding }), text, name);
  }
  t.throws(() => decodeText(Buffer.from([0x80]), { ...LIMITS, encoding: 'shift_jis' }));
  t.throws(() => requireEncoding('utf-9'), { code: 'USAGE', message: /TextDecoder/ });
  t.end();
});
