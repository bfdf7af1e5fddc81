import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { clip } from '../../../src/tools/checker/describe.js';
import { visibleJson, visibleText } from '../../../src/tools/checker/visible-text.js';
import { conclave } from '../cli/child.js';

const ASCII = /^[ -~]*$/;

test('visible text: every invisible or non-normalized character is escaped', async (t) => {
  const hidden = /[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Pd}\p{Default_Ignorable_Code_Point}\u2800]/u;
  const missed: string[] = [];
  for (let code = 0; code < 0xe1000; code++) {
    const character = String.fromCodePoint(code);
    if (!hidden.test(character) && character === character.normalize('NFKC')) continue;
    const value = `a${character}b`;
    const shown = visibleJson(value);
    if (!ASCII.test(shown) || JSON.parse(shown) !== value) missed.push(code.toString(16));
  }
  t.same(missed, []);
});

test('visible text: lookalikes are escaped, and ordinary text is not', async (t) => {
  const lookalikes = [
    'cafe\u0301',
    'p\u0430y',
    '\u0441\u043e\u0440',
    '\u039fK',
    '\u13aa',
    '\u0261o',
    'it\u2019s',
    '\u22121',
    '\u1112\u1161',
  ];
  for (const text of lookalikes) t.match(visibleText(text), ASCII);
  for (const text of [
    'café Straße',
    'кот с усами',
    '\\nмор',
    'λόγος',
    '日本語のキー',
    '한',
    '5 € 🙂',
  ]) {
    t.equal(visibleText(text), text);
  }
  t.equal(visibleText(' a  b '), '\\u0020a \\u0020b\\u0020', 'HTML would collapse these spaces');
});

test('visible text: a shortened value keeps its escape at any position', async (t) => {
  const values = Array.from({ length: 100 }, (_, at) => `${'x'.repeat(at)}\u00a0`.padEnd(100, 'x'));
  t.same(
    values.filter((it) => !clip(visibleJson(it)).includes('\\u00a0')),
    [],
  );
});

test('check: the text and the HTML report escape keys, clients, values and states', async (t) => {
  const directory = t.testdir();
  const [file, html] = [join(directory, 'history.json'), join(directory, 'report.html')];
  const shared = { client: 'c\u00a0', key: 'k\u00a0' };
  const history = [
    { ...shared, op: 'put', value: 'a\u00a0b', result: { ok: true }, call: 0, return: 1 },
    {
      ...shared,
      op: 'put',
      value: 'a b',
      result: { ok: false, error: 'e\u00a0e' },
      call: 2,
      return: 3,
    },
    { ...shared, op: 'get', result: { ok: true, value: 'a b' }, call: 4, return: 5 },
  ];
  writeFileSync(file, JSON.stringify(history));
  const { stdout } = await conclave(['check', file, '--html', html]);
  for (const report of [stdout, readFileSync(html, 'utf8')]) {
    t.match(report, /a\\+u00a0b/);
    t.notMatch(report, /\u00a0/);
  }
});
