import { test } from 'tap';
import { flagOf, optionsFor } from '../../../bench/framework/flags.js';
import { reads } from '../../../bench/reads.js';
import { BENCHMARKS } from '../../../bench/registry.js';
import { messageOf } from '../../../src/runtime/support/errors.js';
import { COMMANDS } from '../../../src/tools/cli/commands.js';
import { longFlag } from '../../../src/tools/cli/options.js';
import { runHere } from './in-process.js';

const NUMERIC = /<(n|p|port|ms|seconds|bytes|size|time|percent|min-max)>/;
const RANGE = /from (([\d.]+)[KMG]? to ([\d.]+)([KMG]?))/;

/** Command lines that lack only the number. `help` must name the same range as the errors. */
const CASES: readonly { readonly line: string; readonly help?: string | undefined }[] = [
  ...COMMANDS.flatMap(({ name, options }) =>
    Object.values(options)
      .filter(({ flags }) => NUMERIC.test(flags.join()))
      .map(({ flags, text, shown }) => ({
        line: `${name} ${longFlag(flags.join())}=`,
        help: shown === 'see --list' ? undefined : text,
      })),
  ),
  ...BENCHMARKS.flatMap(({ name, options }) =>
    options.flatMap((it) => (flagOf(it) ? [{ line: `bench ${name} --${flagOf(it)}=` }] : [])),
  ),
  { line: 'bench --overview --nodes=' },
  { line: 'bench election --option nodes=' },
];

test('numeric flags: values that are too low and too high get the same range', async (t) => {
  t.ok(CASES.length > 70);
  for (const { line, help } of CASES) {
    const rangeFor = async (value: string | number): Promise<readonly string[]> => {
      const message = await runHere(`${line}${value}`.split(' ')).then(() => 'accepted', messageOf);
      return RANGE.exec(message) ?? [message, message];
    };
    const [, range = '', min, max, unit] = await rangeFor('9'.repeat(20));
    const values = [-1, Number(min) - 1, `${Number(max) + 1}${unit}`];
    const ranges = await Promise.all(values.map(async (it) => (await rangeFor(it))[1]));
    t.same(ranges, [range, range, range], `${line} ${range}`);
    if (help !== undefined) t.match(help, range);
  }
});

test('numeric flags: every benchmark option with a flag has a range', async (t) => {
  const options = BENCHMARKS.flatMap((it) => it.options);
  t.same(
    options.filter((it) => flagOf(it) && it.range === undefined),
    [],
  );
});

test('numeric flags: a size is rounded down to whole bytes', async (t) => {
  t.same(optionsFor(reads, { size: '0.1MB' }, {}), { size: 104_857 });
});
