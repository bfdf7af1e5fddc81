/** Bundles the simulator and all mutants into one file, without modifying the sources. */
import { readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { instrument, type Mode } from './instrument.js';
import type { Mutant } from './mutant.js';
import { LIMITS } from './sources.js';
import { SWITCH, SWITCH_TEXT } from './switch.js';
import { isForChecker } from './worlds.js';

/** The unmutated copies that checkers use. */
const RIGHT = 'right';

/** `numberOf` tells the number under which a mutant is chosen. */
export async function bundleMutants(
  root: string,
  mutants: readonly Mutant[],
  numberOf: (mutant: Mutant) => number,
  mode: Mode = 'choose',
): Promise<string> {
  const byFile = new Map<string, Mutant[]>();
  for (const mutant of mutants) {
    const of = byFile.get(mutant.file);
    if (of === undefined) byFile.set(mutant.file, [mutant]);
    else of.push(mutant);
  }
  const changed: Plugin = {
    name: 'mutants',
    setup: ({ onResolve, onLoad }) => {
      onResolve({ filter: new RegExp(`^${SWITCH}$`) }, () => ({ path: SWITCH, namespace: SWITCH }));
      onLoad({ filter: /./, namespace: SWITCH }, () => ({ contents: SWITCH_TEXT, loader: 'js' }));
      onResolve({ filter: /\/msgpackr\.cjs$/ }, () => ({
        path: join(root, 'dist/actors/codec/msgpackr.cjs'),
      }));
      onResolve({ filter: /^\.{1,2}\/.*\.js$/ }, ({ path, importer, resolveDir, namespace }) => {
        if (importer.includes('node_modules')) return undefined;
        const source = join(resolveDir, path.replace(/\.js$/, '.ts'));
        const names = [importer, source].map((it) => relative(root, it)) as [string, string];
        // Checkers must see the same limits as the system, so that module has only one copy.
        const isRight = names[1] !== LIMITS && (namespace === RIGHT || isForChecker(...names));
        return { path: source, namespace: isRight ? RIGHT : 'file' };
      });
      onLoad({ filter: /\.ts$/, namespace: RIGHT }, ({ path }) => {
        return { contents: readFileSync(path, 'utf8'), loader: 'ts', resolveDir: dirname(path) };
      });
      onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const of = byFile.get(relative(root, path));
        if (of === undefined) return undefined;
        const source = readFileSync(path, 'utf8');
        return { contents: instrument(source, of, numberOf, mode), loader: 'ts' };
      });
    },
  };
  const { outputFiles } = await build({
    stdin: {
      contents: `export { simulate } from './src/tools/sim-api/simulate.js';
        export { choose, eventEnded, watched } from '${SWITCH}';`,
      resolveDir: root,
      sourcefile: 'mutants.ts',
      loader: 'ts',
    },
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node26',
    write: false,
    plugins: [changed],
  });
  return outputFiles[0]?.text ?? '';
}
