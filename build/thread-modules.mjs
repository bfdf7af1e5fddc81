/**
 * Writes a module that imports every module that the library loads by URL. A file tracer, as in a
 * standalone build of Next.js, copies the target of a URL, but does not follow its imports.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { posix, sep } from 'node:path';

const SOURCES = new URL('../src/', import.meta.url);
const OUT = new URL('../dist/src/runtime/host/thread-modules.js', import.meta.url);
/** The prefix skips comments and messages. */
const BY_URL = /^[^*`\n]*new URL\('(\.[^']+\.c?js)', import\.meta\.url\)/gm;

const modules = readdirSync(SOURCES, { recursive: true })
  .map((name) => name.replaceAll(sep, '/'))
  .filter((name) => /^(runtime|store|services|tools\/live)\/.*\.ts$/.test(name))
  .flatMap((name) => {
    const matches = readFileSync(new URL(name, SOURCES), 'utf8').matchAll(BY_URL);
    return [...matches].map(([, path]) => posix.join(name, '..', path));
  })
  // These programs use top-level await, on which a bundler may fail before the package can explain.
  .filter((name) => !/^(cli|runtime\/loader)\//.test(name));
const imports = modules.sort().map((name) => `import '../../${name}';\n`);
writeFileSync(OUT, imports.join(''));
