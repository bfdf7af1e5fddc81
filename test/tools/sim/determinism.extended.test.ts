/** The same seeds give the same runs in other processes, other environments and a browser. */
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { runInNewContext } from 'node:vm';
import { build } from 'esbuild';
import { t as file, test } from 'tap';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { hashes, OPTIONS, SEEDS } from './hashes.js';

/** Seeds end, however busy the machine is. */
file.setTimeout(0);

const SIM = new URL('../../../src/tools/sim-api/index.js', import.meta.url).href;

/** The hashes of this process' first runs. */
const FIRST = hashes();

/** The same hashes from a process of its own. */
function freshHashes(nodeOptions: string[], env: Record<string, string> = {}): string[] {
  const program = `
    import { SCENARIOS, simulate } from ${JSON.stringify(SIM)};
    const OPTIONS = ${JSON.stringify(OPTIONS)};
    const hashes = SCENARIOS.flatMap((scenario) => ${JSON.stringify(SEEDS)}.map(
      (seed) => simulate({ scenario: scenario.name, ...OPTIONS, seed }).traceHash));
    console.log(JSON.stringify(hashes));`;
  const output = execFileSync(
    process.execPath,
    [...nodeOptions, '--input-type=module', '--eval', program],
    { encoding: 'utf8', env: { PATH: process.env['PATH'] ?? '', ...env } },
  );
  return JSON.parse(output) as string[];
}

test('determinism: the 1st and the 500th run of a process equal a fresh process', (t) => {
  for (let seed = 1000; seed < 1500; seed++) {
    simulate({ scenario: 'exactly-once', seed, nodes: 2, durationMicros: 1_000_000 });
  }
  t.same(hashes(), FIRST, 'the 500th run');
  t.same(freshHashes([]), FIRST, 'a fresh process');
  t.end();
});

test('determinism: time zone, language, the compiler and memory make no difference', (t) => {
  t.same(freshHashes([], { TZ: 'Asia/Kathmandu', LANG: 'tr_TR.UTF-8', LC_ALL: 'tr_TR' }), FIRST);
  t.same(freshHashes(['--jitless']), FIRST);
  t.same(freshHashes(['--max-old-space-size=64', '--stack-size=500']), FIRST);
  t.end();
});

test('browser: the simulator bundles without node: and runs in a bare page', async (t) => {
  const { outputFiles, metafile } = await build({
    stdin: {
      contents: `import * as sim from ${JSON.stringify(fileURLToPath(SIM))}; globalThis.sim = sim;`,
      resolveDir: fileURLToPath(new URL('.', import.meta.url)),
    },
    bundle: true,
    platform: 'browser',
    format: 'esm',
    metafile: true,
    write: false,
  });
  const imports = Object.values(metafile.inputs).flatMap((input) => input.imports);
  t.same(
    imports.filter(({ path }) => path.startsWith('node:')),
    [],
  );
  const text = outputFiles[0]?.text ?? '';
  t.notMatch(text, /from ?["']node:|require\(["']node:/);
  t.notMatch(text, /\beval\(|new Function\(/, 'a strict content-security policy allows it');
  // Only the globals of a browser page: no process, require or Buffer.
  const page: Record<string, unknown> = { TextEncoder, TextDecoder, AbortController, DOMException };
  runInNewContext(text, page);
  const run = runInNewContext(
    `[typeof process, typeof require, typeof Buffer].join() + ' ' +
      sim.SCENARIOS.flatMap((scenario) => ${JSON.stringify(SEEDS)}.map(
        (seed) => sim.simulate({ scenario, ...${JSON.stringify(OPTIONS)}, seed }).traceHash)).join()`,
    page,
  ) as string;
  t.equal(run, `undefined,undefined,undefined ${FIRST.join()}`);
});
