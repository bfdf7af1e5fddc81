/** Reading history and trace files that editors, shells or crashes have altered. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { test } from 'tap';
import { loadEncoding } from '../../../src/runtime/text/text-encoding.js';
import type { TraceEvent, TraceHeader } from '../../../src/runtime/trace/record.js';
import { formatTrace, readTrace } from '../../../src/runtime/trace/trace-file.js';
import { parseHistory } from '../../../src/tools/checker/public.js';
import { passwordIn, readInputText } from '../../../src/tools/cli/input-text.js';
import { put } from '../checker/operations.js';

const HEADER: TraceHeader = {
  ...{ trace: 'conclave', version: 1, host: 'sim' },
  ...{ seed: '7', scenario: 'é', options: {} },
};
const texts = fc.array(fc.constantFrom('a', 'é', '語', '😀', '\r\n', '\u2028', '"', '\\'), {
  maxLength: 5,
});

/** Parses a file's text, or reports the invalid line. */
type Read = (text: string) => readonly unknown[];

const KINDS = {
  history: {
    write: (values: readonly string[]) =>
      values.map((value, at) => `${JSON.stringify(put('c', value, [at, at]))}\n`),
    read: parseHistory as Read,
  },
  trace: {
    write: (values: readonly string[]) => {
      const events = values.map((text, at): TraceEvent => {
        return { at, seq: at, actor: '', type: 'mark', text };
      });
      return [...formatTrace(HEADER, events)];
    },
    read: ((text) => {
      const { header, events } = readTrace(text.split('\n'));
      return [header, ...events];
    }) as Read,
  },
} as const;

for (const [kind, { write, read }] of Object.entries(KINDS)) {
  test(`${kind}: line endings, a byte order mark and trailing blanks change nothing`, async () => {
    await fc.assert(
      fc.property(
        fc.array(texts),
        fc.boolean(),
        fc.boolean(),
        fc.nat(3),
        (all, crLf, bom, ends) => {
          const lines = write(all.map((parts) => parts.join('')));
          const end = crLf ? '\r\n' : '\n';
          const bare = lines.map((line) => line.slice(0, -1)).join(end);
          const text = `${bom ? '\ufeff' : ''}${bare}${end.repeat(ends)}`;
          assert.deepEqual(read(text), read(lines.join('')));
          assert.equal(read(text).length, lines.length);
        },
      ),
      { seed: 1, numRuns: 200 },
    );
  });

  test(`${kind}: a truncated file yields complete lines, or names the incomplete one`, (t) => {
    const lines = write(['é', '😀語']);
    const whole = Buffer.from(lines.join(''));
    const file = join(t.testdir(), 'cut');
    for (let end = Buffer.byteLength(lines[0] as string); end <= whole.length; end++) {
      writeFileSync(file, whole.subarray(0, end));
      const before = whole.subarray(0, end).toString().split('\n');
      const last = before.pop() as string;
      const attempt = (): unknown => read(readInputText(kind, file));
      const isWhole = last === '' || lines.includes(`${last}\n`);
      const complaint = { message: new RegExp(`line ${before.length + 1}\\b`) };
      if (!isWhole) assert.throws(attempt, complaint, `cut at ${end}`);
      else assert.deepEqual(attempt(), read([...before, last].join('\n')));
    }
    t.end();
  });
}

test('input: invalid UTF-8 is rejected with its line, not replaced', async (t) => {
  const file = join(t.testdir(), 'file');
  const line = (byte: number) => Buffer.from([0x22, byte, 0x22, 0x0a]);
  writeFileSync(file, Buffer.concat([line(0x61), line(0xc3), line(0xc4)]));
  const flags = { encoding: await loadEncoding('utf-8') };
  const message = /file': line 2 is not UTF-8; .*--encoding.*iconv -c/;
  t.throws(() => readInputText('history', file, flags), { code: 'INPUT', message });
  t.throws(() => readInputText('trace', file), /line 2 is not UTF-8; save the file as UTF-8$/);
});

test('input: a password is the first line of its file, whatever the file was saved as', (t) => {
  const file = join(t.testdir(), 'secret');
  const text = 'öffne sesam\r\nrest\r\n';
  const saved = [
    text,
    'öffne sesam\rrest\r',
    `\ufeff${text}`,
    Buffer.from(`\ufeff${text}`, 'utf16le'),
  ];
  for (const content of saved) {
    writeFileSync(file, content);
    t.equal(passwordIn(file), 'öffne sesam');
  }
  writeFileSync(file, text, 'latin1');
  t.throws(() => passwordIn(file), { code: 'INPUT', message: /line 1 is not UTF-8/ });
  writeFileSync(file, '\ufeff\n');
  t.throws(() => passwordIn(file), { code: 'USAGE', message: /is empty/ });
  for (const end of [' ', '\t\r\n', '\u00a0\n']) {
    writeFileSync(file, `sesam${end}`);
    t.throws(() => passwordIn(file), { code: 'USAGE', message: /ends in whitespace: remove it/ });
  }
  t.end();
});
