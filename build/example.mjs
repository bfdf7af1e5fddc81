/**
 * `npm run example NAME`: packs the current build into a project of `examples/`, installs the
 * project and starts it. A tarball lets the folder work anywhere. A link to the clone would not,
 * and Next.js would try to bundle it.
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = join(import.meta.dirname, '..');
const EXAMPLES = join(ROOT, 'examples');
/** Every build changes this folder. */
const BUILT = join(ROOT, 'dist/stamps');

function fail(message) {
  console.error(message);
  process.exit(2);
}

const names = readdirSync(EXAMPLES).filter((it) => existsSync(join(EXAMPLES, it, 'package.json')));
const [name, ...rest] = process.argv.slice(2);
if (!names.includes(name) || rest.length > 0) fail(`usage: npm run example ${names.join(' | ')}`);
const project = join(EXAMPLES, name);

/** Exits if the command fails. It runs in a shell, because npm is a script on Windows. */
function run(command, stdout = 'ignore') {
  const stdio = ['inherit', stdout, 'inherit'];
  const { status } = spawnSync(command, { cwd: project, shell: true, stdio });
  if (status !== 0) process.exit(status ?? 1);
}

console.error(`Installing examples/${name}...`);
const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const flags = '--ignore-scripts --loglevel=error';
const tarball = join(ROOT, `dist/conclave-${version}.tgz`);
if (!existsSync(tarball) || statSync(tarball).mtimeMs < statSync(BUILT).mtimeMs) {
  run(`npm pack ../.. --pack-destination ../../dist ${flags}`);
}
copyFileSync(tarball, join(project, 'conclave.tgz'));
// npm would keep an earlier build of the same version.
rmSync(join(project, 'node_modules/conclave'), { recursive: true, force: true });
run(`npm install --no-package-lock --prefer-offline --no-audit --no-fund ${flags}`);
run('npm start --silent', 'inherit');
