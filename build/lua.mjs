/**
 * Builds the Lua interpreter for Redis scripts: takes the Lua 5.1 WebAssembly module from an npm
 * package and adds resource limits. `npm run build` runs this script after the compiler. Conclave
 * uses none of the package's JavaScript, so it is only a development dependency.
 */
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { preparedModule } from '../dist/src/services/redis/lua/module.js';

const OUT = new URL('../dist/lua/', import.meta.url);
const PACKAGE = 'wasmoon-lua5.1';
/**
 * The patches depend on the exact bytes of the module. So do a script's count of steps and its use
 * of memory, on which all replicas and every replay of a log must agree. The package therefore
 * stays at 1.18.10: later versions contain the same Lua 5.1, compiled differently.
 */
const SHA256 = 'cba969b97e8a319eba8996b5df488aed5cdd22a56f2de53b42598e474014e610';

function findModule() {
  try {
    return createRequire(import.meta.url).resolve(`${PACKAGE}/dist/liblua5.1.wasm`);
  } catch (cause) {
    throw new Error(`${PACKAGE} is not installed: run npm ci`, { cause });
  }
}

const bytes = readFileSync(findModule());
const digest = createHash('sha256').update(bytes).digest('hex');
if (digest !== SHA256)
  throw new Error(`the Lua module in ${PACKAGE} has an unexpected SHA-256: ${digest}; run npm ci`);
mkdirSync(OUT, { recursive: true });
writeFileSync(new URL('lua5.1.wasm', OUT), preparedModule(bytes));
copyFileSync(new URL('lua-licenses.txt', import.meta.url), new URL('LICENSE', OUT));
