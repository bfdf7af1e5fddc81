/** Input as other programs leave it: unusual names, leftovers, CR line endings and archives. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { type Test, test } from 'tap';
import type { JobSpec } from '../../../machines/mapreduce/job-spec.js';
import { loadEncoding } from '../../../src/runtime/text/text-encoding.js';
import type { App } from '../../../src/services/mapreduce/app.js';
import { loadApp } from '../../../src/services/mapreduce/app-loader.js';
import { textsOf } from '../../../src/services/mapreduce/input/input-texts.js';
import { findInputs } from '../../../src/services/mapreduce/input/inputs.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

/** Creates the files, and returns a function that expands an argument among them. */
function finderOf(t: Test, files: readonly string[], notices: string[] = []) {
  const cwd = scratchDirectory(t);
  for (const file of files) {
    mkdirSync(dirname(join(cwd, file)), { recursive: true });
    writeFileSync(join(cwd, file), file.endsWith('_SUCCESS') ? '' : 'text');
  }
  const options = { cwd, out: 'out', onNotice: (message: string) => notices.push(message) };
  return (arg: string) => findInputs([arg], options).map(({ file }) => file);
}

async function textOf(t: Test, contents: string | Buffer, encoding?: string): Promise<string> {
  const directory = scratchDirectory(t);
  const inputs = findInputs([writeInputs(directory, [contents])], { out: 'out' });
  const [text] = await textsOf(inputs, { directory, encoding: await loadEncoding(encoding) });
  t.ok(readFileSync(inputs[0]?.path ?? '').equals(Buffer.from(contents)), 'the input is intact');
  return readFileSync(text?.path ?? '', 'utf8');
}

test('inputs: a part of a glob that exists is literal', async (t) => {
  const names = ['export (1)', '[id]', '{i,d}', '!i', '+(i)'];
  const files = [...names, 'export 1', 'export 2', 'i'].map((name) => `top/${name}/a.txt`);
  const found = finderOf(t, files);
  for (const name of names) {
    for (const top of ['top', '*', '**']) {
      t.same(found(`${top}/${name}/*.txt`), [`top/${name}/a.txt`], `${top}/${name}`);
    }
  }
  t.same(found('top/export (*)/a.txt'), ['top/export (1)/a.txt']);
  t.throws(() => found('top/export (2)/*.txt'), /no file matches/);
  for (const choice of ['[12]', '{1,2}', '(1|2)', '@(1|2)', '[12](0)?']) {
    t.same(found(`top/export ${choice}/*`), ['top/export 1/a.txt', 'top/export 2/a.txt'], choice);
  }
});

test('inputs: leftovers of Hadoop and Spark are skipped with a notice, unless named', async (t) => {
  const data = ['in/_posts/part-1', 'in/part-0'];
  const attempt = 'in/_temporary/0/part-0';
  const notices: string[] = [];
  const found = finderOf(t, [...data, attempt, 'in/_SUCCESS', 'in/part-2._COPYING_'], notices);
  for (const arg of ['in', 'in/*', '**/part-*']) {
    t.same(found(arg), data, arg);
    t.match(notices.splice(0), [/^skipped in\/_temporary and 1 more: /]);
  }
  for (const arg of ['in/_temporary', '*/_temporary/*/*']) t.same(found(arg), [attempt], arg);
  t.same(notices, []);
});

test('inputs: CR ends a line only in a file without LF, in any encoding or compression', async (t) => {
  // In UTF-16, the first two characters contain the bytes of LF and CR.
  const text = `\u010a\u010d${'long'.repeat(20_000)}\r\r${'line\r'.repeat(20_000)}end`;
  const forms = [
    (it: string) => Buffer.from(it),
    (it: string) => gzipSync(it),
    (it: string) => Buffer.from(`\ufeff${it}`, 'utf16le'),
  ];
  for (const form of forms) {
    t.ok((await textOf(t, form(text))) === text.replaceAll('\r', '\n'), 'only CR');
    t.ok((await textOf(t, form(`${text}\n`))) === `${text}\n`, 'one late LF');
  }
});

test('inputs: an archive or a table is refused by name, even with an encoding', async (t) => {
  const header = 'a.txt'.padEnd(257, '\0');
  const cases: [string | Buffer, RegExp][] = [
    [`${header}ustar\x0000`, /it is a tar archive: extract it with tar -xf$/],
    [gzipSync(`${header}ustar  \0`), /a tar archive/],
    ['PAR1\x15\0', /Parquet/],
    ['Obj\x01\x04', /Avro/],
    ['Obj\x01\x0a\x16avro.schema', /Avro/],
    ['SEQ\x06\x19', /SequenceFile/],
  ];
  for (const [contents, message] of cases) {
    await t.rejects(textOf(t, contents), { code: 'INPUT', message });
    await t.rejects(textOf(t, contents, 'utf-8'), { code: 'INPUT', message });
  }
  t.match(await textOf(t, `${' '.repeat(256)}mustard`), /mustard/);
  t.equal(await textOf(t, 'Obj\x01red\n'), 'Obj\x01red\n', 'a row of a Hive table');
});

test('inputs: a converted file has the text of the named encoding, or is refused', async (t) => {
  t.equal(await textOf(t, Buffer.from('8c63b9e6', 'hex'), 'windows-949'), '똠방');
  const cut = Buffer.from('8c63b9', 'hex');
  const message = /f000: it is not euc-kr; .*--encoding.*iconv -c/;
  await t.rejects(textOf(t, cut, 'windows-949'), { code: 'INPUT', message });
  const late = `${'filler\n'.repeat(20_000)}\0`;
  const nul = { code: 'INPUT', message: /f000: byte 140000 of its text is a NUL/ };
  await t.rejects(textOf(t, gzipSync(late)), nul);
  await t.rejects(textOf(t, late, 'windows-1252'), nul);
  await t.rejects(textOf(t, Buffer.from(`\ufeff${late}`, 'utf16le')), nul);
  t.ok((await textOf(t, gzipSync(late), 'utf-8')) === late);
  await t.rejects(textOf(t, 'a\0'), { code: 'INPUT', message: /f000: byte 1 is a NUL/ });
});

test('inputs: every kind of map refuses a late NUL or an invalid byte', async (t) => {
  const directory = scratchDirectory(t);
  const run = (app: App, last: string, job: Partial<JobSpec>) => {
    const text = Buffer.from(`${`${'filler '.repeat(999)}filler\n`.repeat(10)}${last}\n`, 'latin1');
    return runEngine({ app, inputs: writeInputs(directory, [text]), directory, job });
  };
  const builtin = (name: string) => loadApp({ type: 'builtin', name }, { pattern: 'error' });
  const wholeFiles = { name: 'app', granularity: 'files', output: 'pairs' } as const;
  const apps: App[] = [
    await builtin('wc'),
    await builtin('grep'),
    { ...wholeFiles, map: () => {} },
    { ...wholeFiles, mapStream: async (_file, stream) => void (await stream.toArray()) },
  ];
  const sort = await builtin('sort');
  const named = { options: { encoding: 'utf-8' } };
  for (const app of [...apps, sort]) {
    for (const skipBadRecords of [false, true]) {
      const refused = run(app, 'e\0r\0', { options: {}, skipBadRecords });
      await t.rejects(refused, /byte 70001 is a NUL character.*--encoding utf-8/);
    }
    await t.resolves(run(app, 'e\0r\0', named));
  }
  for (const job of [{ options: {} }, named]) {
    const message = /the line at byte 70000 is not UTF-8; .*--encoding.*iconv -c/;
    for (const app of apps) await t.rejects(run(app, 'caf\xe9', job), message);
    await t.rejects(run(sort, 'caf\xe9', { ...job, format: 'jsonl' }), message);
    t.ok((await run(sort, 'caf\xe9', job)).bytes.includes('caf\xe9\n', 0, 'latin1'));
  }
});
