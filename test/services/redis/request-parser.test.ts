import * as fc from 'fast-check';
import { test } from 'tap';
import { RequestParser } from '../../../src/services/redis/protocol/request-parser.js';
import { parseWhole } from './reference-parser.js';
import { asArray, bytesOf, cut, MIB, parse, Reader } from './request-reader.js';

const latin1 = fc
  .array(fc.integer({ min: 0, max: 255 }), { maxLength: 40 })
  .map((bytes) => String.fromCharCode(...bytes));
const command = fc.array(latin1, { minLength: 1, maxLength: 5 });
const inlineWord = fc.oneof(
  fc.stringMatching(/^[a-z*$0-9\\]{1,6}$/),
  fc.stringMatching(/^"([a-z ']|\\["\\nrtbaq]|\\x[0-9a-fA-F]{2}|\\x[g-z])*"$/),
  fc.stringMatching(/^'([a-z "\\]|\\')*'$/),
  fc.constantFrom('"', "'", 'a"b', "'a'b", '\\', '\0', '\u000b', '""', "''"),
);
const inline = fc
  .tuple(fc.array(inlineWord, { maxLength: 4 }), fc.constantFrom('\n', '\r\n', ' \r\n'))
  .map(([words, end]) => words.join(' ').replace(/^\*/, '.') + end);
const stream = fc
  .array(fc.oneof({ weight: 3, arbitrary: command.map(asArray) }, inline), { maxLength: 6 })
  .map((parts) => parts.join(''));
/** Noise of the bytes that matter. */
const noise = fc
  .array(fc.constantFrom(...'*$+-0123456789\r\n \t"\'\\xa\0'), { maxLength: 60 })
  .map((bytes) => bytes.join(''));
const mutated = fc.tuple(stream, fc.nat(), noise, fc.nat(4)).map(([text, at, what, length]) => {
  const from = text.length === 0 ? 0 : at % text.length;
  return text.slice(0, from) + what.slice(0, 4) + text.slice(from + length);
});
const lengths = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 5 });

test('requests: the parser matches the reference for every input and chunking', async (t) => {
  const inputs = fc.oneof(stream, mutated, noise);
  const counts = { requests: 0, broken: 0 };
  const check = (text: string, pieces: readonly number[]): void => {
    const expected = parseWhole(text);
    const whole = parse([bytesOf(text)]);
    const { requests, isBroken } = whole;
    const chunked = [parse(cut(bytesOf(text), [1])), parse(cut(bytesOf(text), pieces))];
    counts.requests += requests.length;
    counts.broken += isBroken ? 1 : 0;
    const got = JSON.stringify([{ requests, isBroken }, ...chunked]);
    if (got === JSON.stringify([expected, whole, whole])) return;
    throw new Error(`${JSON.stringify(text)}: ${got}, not ${JSON.stringify(expected)}`);
  };
  await fc.assert(fc.property(inputs, lengths, check), { numRuns: 3000 });
  t.ok(counts.requests > 1000 && counts.broken > 200, JSON.stringify(counts));
});

/** In each turn so many pieces come, and at most so many requests are taken out. */
const turns = fc.array(fc.tuple(fc.integer({ min: 1, max: 5 }), fc.nat(5)), {
  minLength: 1,
  maxLength: 8,
});
const longStream = fc
  .array(fc.oneof({ weight: 3, arbitrary: command.map(asArray) }, inline), {
    minLength: 5,
    maxLength: 30,
  })
  .map((parts) => parts.join(''));

test('requests: they stay in order when more data arrives while some are queued', async (t) => {
  let waitedCount = 0;
  const check = (text: string, cuts: number[], order: [number, number][]): void => {
    const reader = new Reader();
    const pieces = [...cut(bytesOf(text), cuts)];
    for (let turn = 0; pieces.length > 0; turn++) {
      const [comeCount, takenCount] = order[turn % order.length] as [number, number];
      for (const piece of pieces.splice(0, comeCount)) reader.parser.push(piece);
      reader.take(takenCount);
      if (reader.parser.waitingBytes > 0) waitedCount++;
    }
    reader.take(Number.POSITIVE_INFINITY);
    const [got, expected] = [reader.got, parse([bytesOf(text)])].map((it) => JSON.stringify(it));
    if (got !== expected) throw new Error(`${got}, not ${expected}`);
    if (!reader.isBroken && reader.parser.waitingBytes > 0) throw new Error('bytes are left');
  };
  await fc.assert(fc.property(longStream, lengths, turns, check), { numRuns: 1000, seed: 1 });
  t.ok(waitedCount > 1000, `${waitedCount} turns left bytes waiting`);
});

test('requests: a stream of commands may be cut in two at every byte', (t) => {
  const commands = [['PING'], ['SET', 'k', 'v\r\n$3'], ['', '\0\xff'], ['GET', 'x'.repeat(70)]];
  const text = `${commands.map(asArray).join('')}SET "a b" 'c'\r\n*0\r\n*-1\r\n\r\nPING\n`;
  const expected = [...commands, ['SET', 'a b', 'c'], ['PING']];
  for (let at = 0; at <= text.length; at++) {
    const pieces = [bytesOf(text.slice(0, at)), bytesOf(text.slice(at))];
    t.same(parse(pieces), { requests: expected, refusals: [], isBroken: false }, `at ${at}`);
  }
  t.end();
});

test("requests: invalid RESP closes the connection with Redis's error", (t) => {
  const multibulk = 'ERR Protocol error: invalid multibulk length (at most 1048576 arguments)';
  const bulk = 'ERR Protocol error: invalid bulk length';
  const cases: readonly (readonly [string, string])[] = [
    ['*abc\r\n', multibulk],
    ['*\r\n', multibulk],
    ['*+3\r\n', multibulk],
    ['* 3\r\n', multibulk],
    ['*03\r\n', multibulk],
    ['*-0\r\n', multibulk],
    ['*1048577\r\n', multibulk],
    ['*1000000000\r\n', multibulk],
    ['*99999999999\r\n', multibulk],
    ['*1\r\n$-1\r\n', bulk],
    ['*1\r\n$x\r\n', bulk],
    ['*1\r\n$2000000000\r\n', bulk],
    ['*1\r\n:1\r\n', "ERR Protocol error: expected '$', got ':'"],
    ['*1\r\n*1\r\n', "ERR Protocol error: expected '$', got '*'"],
    ['*1\r\n\x07', "ERR Protocol error: expected '$', got '?'"],
    ['*1\r\n$1\r\nabc', 'ERR Protocol error: no CR LF after an argument'],
    ['*1\n', 'ERR Protocol error: no CR LF after the mbulk count'],
    [`*${'1'.repeat(64)}`, 'ERR Protocol error: too big mbulk count string'],
    [`*1\r\n$${'1'.repeat(64)}`, 'ERR Protocol error: too big bulk count string'],
    ['x"\r\n', 'ERR Protocol error: unbalanced quotes in request'],
    ['x'.repeat(65_537), 'ERR Protocol error: too big inline request'],
  ];
  for (const [text, message] of cases) {
    for (const pieces of [[text.length], [1]]) {
      const got = parse(cut(bytesOf(text), pieces));
      t.same(got, { requests: [], refusals: [message], isBroken: true }, text.slice(0, 40));
    }
  }
  t.end();
});

test('requests: an unauthenticated client can send only small requests', (t) => {
  const arrays = parse([bytesOf('*11\r\n')], true);
  t.same(arrays.refusals, ['ERR Protocol error: unauthenticated multibulk length']);
  const bulk = parse([bytesOf('*2\r\n$4\r\nAUTH\r\n$16385\r\n')], true);
  t.same(bulk.refusals, ['ERR Protocol error: unauthenticated bulk length']);
  const inline = parse([bytesOf('x'.repeat(16_385))], true);
  t.same(inline.refusals, ['ERR Protocol error: too big inline request']);
  const auth = parse([bytesOf(asArray(['AUTH', 'x'.repeat(16_384)]))], true);
  t.equal(auth.requests.length, 1);
  t.end();
});

test('requests: an oversized request is skipped and refused, and the next one is read', (t) => {
  const value = asArray(['SET', 'k', 'x'.repeat(MIB + 1)]);
  const parts = asArray(['MSET', ...Array<string>(5).fill('y'.repeat(MIB))]);
  const fits = asArray(['SET', 'k', 'z'.repeat(MIB)]);
  const input = bytesOf(value + parts + fits + asArray(['PING']));
  for (const pieces of [[input.byteLength], [65_536], [1000, 3]]) {
    const got = parse(cut(input, pieces));
    t.same(got.refusals, [
      `ERR value is too long, at most ${MIB} bytes (1 MiB)`,
      `ERR command is too long, at most ${4 * MIB} bytes (4 MiB)`,
    ]);
    t.same(
      got.requests.map((words) => [words[0], words[2]?.length]),
      [
        ['SET', MIB],
        ['PING', undefined],
      ],
    );
  }
  t.end();
});

test('requests: a declared length allocates no memory', (t) => {
  const announced = ['*65536\r\n$1048576\r\nx', '*2\r\n$4\r\nECHO\r\n$536870912\r\nx', '*65536'];
  const parsers: RequestParser[] = [];
  const before = process.memoryUsage();
  for (let at = 0; at < 3000; at++) {
    const parser = new RequestParser();
    parser.push(bytesOf(announced[at % 3] as string));
    if (parser.next() !== undefined) t.fail('a request that has not come');
    parsers.push(parser);
  }
  const after = process.memoryUsage();
  const heldBytes = after.rss - before.rss + after.arrayBuffers - before.arrayBuffers;
  t.ok(heldBytes / parsers.length < 30_000, `${heldBytes / parsers.length} bytes each`);
  t.end();
});

test("parser: a copied argument does not retain the socket's buffer", (t) => {
  const parser = new RequestParser();
  parser.push(Buffer.from(`*2\r\n$5\r\nWATCH\r\n$1\r\nk\r\n${'PING\r\n'.repeat(10_000)}`));
  const [, key] = parser.next() as Uint8Array[];
  t.equal(key?.slice().buffer.byteLength, 1);
  t.end();
});
