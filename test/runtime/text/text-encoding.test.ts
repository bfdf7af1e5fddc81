/** Text as editors, shells and spreadsheets save it. */
import { Readable } from 'node:stream';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import * as fc from 'fast-check';
import { test } from 'tap';
import {
  decodeLeniently,
  decodeText,
  type Encoding,
  loadEncoding,
  transcode,
} from '../../../src/runtime/text/text-encoding.js';

const PACKINGS = [gzipSync, zstdCompressSync];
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

test('text: it decodes the same from every encoding, also when compressed', async (t) => {
  for (const [name, save] of Object.entries(SAVED)) {
    await fc.assert(
      fc.property(line, fc.constantFrom(Buffer.from, ...PACKINGS), (parts, pack) => {
        const text = parts.join('');
        return decodeText(pack(save(text)), LIMITS) === text;
      }),
      { seed: 1, numRuns: 50 },
    );
    const named = decodeText(save('é'), {
      ...LIMITS,
      encoding: await loadEncoding('windows-1252'),
    });
    t.equal(
      named,
      name === 'UTF-8' ? 'Ã©' : 'é',
      "a byte order mark overrides the caller's encoding",
    );
  }
});

test('text: invalid bytes and NUL characters are refused wherever they are', async (t) => {
  const filler = Buffer.from('filler\n'.repeat(2000));
  const late = (bytes: Buffer) => Buffer.concat([filler, bytes]);
  const latin = Buffer.from('caf\xe9\n', 'latin1');
  const refused: (readonly [Buffer, RegExp, encoding?: string])[] = [
    [latin, /^line 1 is not UTF-8; .*--encoding.*iconv -c/],
    [late(latin), /^line 2001 is not UTF-8/, 'utf-8'],
    [Buffer.from('efbbbfe9', 'hex'), /^line 1 is not UTF-8/, 'windows-1252'],
    [Buffer.from('fffe00d8', 'hex'), /^it is not utf-16le; .*--encoding.*iconv -c/],
    [Buffer.from('fffe61', 'hex'), /^it is not utf-16le/],
    [Buffer.from('8c', 'hex'), /^it is not shift_jis/, 'shift_jis'],
    [utf16('one fish', 'be'), /^column 1 of line 1 is a NUL character; .*--encoding utf-16le/],
    [late(utf16('one fish', 'le')), /^column 2 of line 2001 is a NUL/],
    [late(utf16('one fish', 'le')), /is a NUL/, 'windows-1252'],
    [Buffer.from('fffe000061000000', 'hex'), /is a NUL/],
    [Buffer.from('504b030414000600', 'hex'), /ZIP.*xlsx/],
    [Buffer.from('BZh91AY&SY'), /bunzip2/],
  ];
  for (const [file, message, name] of refused) {
    const options = { ...LIMITS, encoding: await loadEncoding(name) };
    t.throws(() => decodeText(file, options), { message });
    t.throws(() => decodeText(gzipSync(file), options), { message }, 'packed');
  }
  t.equal(decodeLeniently(gzipSync(latin), 100), 'caf\ufffd\n');
  t.equal(decodeLeniently(utf16('\ufeffa\0', 'be'), 100), 'a\0');
});

test('text: a named encoding follows the Encoding Standard, however the bytes arrive', async (t) => {
  const named: readonly (readonly [string, hex: string, text: string])[] = [
    ['latin1', '63e980', 'cé€'],
    ['shift_jis', '8cea', '語'],
    ['gb18030', 'd3ef9439fc36', '语😀'],
    ['windows-949', '8c63b9e6b0a2c7cf', '똠방각하'],
    ['big5-hkscs', 'a7da925d9def', '我哋嘅'],
    ['iso-2022-jp', '1b2442386c1b284261', '語a'],
    ['utf-16le', '61003dd800de', 'a😀'],
    ['UTF8', '6100', 'a\0'],
  ];
  for (const [name, hex, text] of named) {
    const bytes = Buffer.from(hex, 'hex');
    const encoding = (await loadEncoding(name)) as Encoding;
    t.equal(decodeText(bytes, { ...LIMITS, encoding }), text, name);
    const single = Readable.from(Array.from(bytes, (byte) => Buffer.of(byte)));
    t.equal((await Readable.from(transcode(single, encoding)).toArray()).join(''), text, name);
  }
  for (const name of ['utf-9', 'iso-2022-kr']) {
    await t.rejects(loadEncoding(name), { code: 'USAGE', message: /Encoding Standard/ });
  }
});
