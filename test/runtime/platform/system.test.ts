/** Portability rules for operating systems on which the tests do not run. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { ROOT } from '../../docs/documents.js';
import { pathsBelow } from '../../paths-below.js';

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');
const below = (...folders: string[]): string[] =>
  folders.flatMap((folder) => pathsBelow(join(ROOT, folder)).map((it) => `${folder}/${it}`));

function sourcesWith(pattern: RegExp): string[] {
  const sources = below('machines', 'actors', 'src').filter((path) => /\.c?ts$/.test(path));
  return sources.filter((path) => pattern.test(read(path)));
}

test('portability: only one source file checks the name of the OS', async (t) => {
  t.same(sourcesWith(/'(win32|darwin|linux)'/), ['src/runtime/platform/system.ts']);
});

test('portability: renames and removals tolerate a scanner that holds the file', async (t) => {
  // The others remove a lock file whose next holder must not be waited for, and a socket.
  const known = [
    'runtime/storage/directory/lock-exclusive',
    'runtime/storage/files/held-files',
    'tools/live/page-server',
  ];
  t.same(
    sourcesWith(/\b(rename|rm|unlink)Sync\((?!.*maxRetries)/),
    known.map((name) => `src/${name}.ts`),
    'all others use held-files.ts',
  );
});

test('portability: the package scripts also work in cmd.exe', async (t) => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
  for (const command of Object.values(scripts).flatMap((it) => it.split(' && '))) {
    t.match(command, /^(node|npm|biome|depcruise|knip|tap)( [\w./:=-]+| "[^"$%`\\]*")*$/, command);
  }
});

test('portability: every OS can check out all files, with the same line endings', async (t) => {
  const folders = ['machines', 'actors', 'src', 'test', 'bench', 'docs', 'build', 'lint'];
  const paths = below(...folders).map((path) => path.toLowerCase());
  t.equal(new Set(paths).size, paths.length, 'no two names differ in case only');
  const refused = /[<>:"|?*\\]|[. ]$|\/(con|prn|aux|nul|com\d|lpt\d)(\.|$)/;
  t.same(
    paths.filter((path) => refused.test(path)),
    [],
  );
  t.match(read('.gitattributes'), /^\* text=auto eol=lf$/m);
});
