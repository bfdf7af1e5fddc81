/** Prints the location of the playground that `npm ci` built, and builds it if it is missing. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const ROOT = new URL('../', import.meta.url);
const PAGE = new URL('dist/playground/index.html', ROOT);

if (!existsSync(PAGE)) {
  const options = { cwd: fileURLToPath(ROOT), stdio: 'inherit', shell: true };
  const { status } = spawnSync('npm run build', options);
  if (status !== 0) process.exit(status ?? 1);
}
console.log(`The playground is ready: open ${PAGE.href}`);
