/** Plays each level without its injected bug, on a build that has the level's wrong line. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import { test } from 'tap';
import type { Answer } from '../../../src/tools/viz/stories/level.js';
import { LEVELS } from '../../../src/tools/viz/stories/levels.js';
import { solve } from './level-solutions.js';

const DIST = fileURLToPath(new URL('../../../', import.meta.url));

function withWrongLine({ file, right, wrong }: Answer): Plugin {
  const compiled = join(DIST, file.replace(/ts$/, 'js'));
  const contents = readFileSync(join(DIST, '..', file), 'utf8').replace(right, wrong);
  return {
    name: 'wrong-line',
    setup: ({ onLoad }) => {
      onLoad({ filter: /\.js$/ }, ({ path }) =>
        path === compiled ? { contents, loader: 'ts' } : null,
      );
    },
  };
}

for (const level of LEVELS) {
  test(`level ${level.id}: the wrong line causes the same violation as the bug`, async (t) => {
    const outfile = join(t.testdir(), 'wrong.mjs');
    await build({
      entryPoints: [join(DIST, 'test/tools/viz/level-solutions.js')],
      bundle: true,
      format: 'esm',
      external: ['node:*'],
      outfile,
      plugins: [withWrongLine(level.answer)],
    });
    const edited: { solve: typeof solve } = await import(pathToFileURL(outfile).href);
    const { bug: _, ...setup } = level.setup;
    const player = edited.solve({ ...level, setup }, 2);
    const { violations } = player.session;
    t.notOk(player.isSolved(), 'a violation that an edit causes does not solve the level');
    t.equal(violations.length, 1);
    t.strictSame(violations, solve(level, 2).session.violations);
  });
}
