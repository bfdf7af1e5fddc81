/**
 * Runs a bundle (`bundle.ts`) with the V8 code cache that `build/code-cache.mjs` recorded.
 * Without the cache a thread takes about 50% longer to start.
 *
 * V8 checks only its own version, its flags and the length of the source. It accepts a cache from
 * another build of Node.js, or a corrupt one, and may then crash. Each cache file therefore starts
 * with a header line that identifies the build, the source and the data.
 */
const { existsSync, readFileSync, statSync } = require('node:fs');
const { Script } = require('node:vm');
const { crc32, gunzipSync } = require('node:zlib');

/** Node.js, Bun and Deno all run the source of a CommonJS module through this method. */
interface Compiler {
  _compile(source: string, filename: string): void;
}

/** Loads a bundle as `module`. `name` is the path of the bundle's files without their suffixes. */
module.exports = (module: NodeJS.Module, name: string): void => {
  const code = `${name}.code.cjs`;
  const cache = `${name}.cache`;
  if (!existsSync(code)) {
    // The package ships only a compressed copy, which is a quarter of the size.
    const text = gunzipSync(readFileSync(`${code}.gz`)).toString('latin1');
    (module as NodeJS.Module & Compiler)._compile(text, code);
    return;
  }
  const isNode = process.versions['bun'] === undefined && !('Deno' in globalThis);
  const source = isNode && existsSync(cache) ? readFileSync(code) : undefined;
  const cachedData = source === undefined ? undefined : readCache(cache, source);
  if (cachedData === undefined) {
    module.exports = module.require(code);
    return;
  }
  // The bundle is plain ASCII, and Latin-1 decodes faster than UTF-8.
  const script = new Script(wrapped(source.toString('latin1')), { filename: code, cachedData });
  const run = script.runInThisContext();
  run(module.exports, module.require.bind(module), module, code, module.path);
};

/** Adds the CommonJS wrapper. It stays on the first line so that line numbers do not change. */
function wrapped(text: string): string {
  return `(function (exports, require, module, __filename, __dirname) { ${text}\n})`;
}

function cacheHeader(source: Buffer, data: Buffer): string {
  const { versions, platform, arch, config, execPath } = process;
  const build = [versions, platform, arch, crc32(JSON.stringify(config)), statSync(execPath).size];
  return `${JSON.stringify([build, crc32(source), crc32(data)])}\n`;
}

/** Returns the contents of a cache file for `data`, which V8 compiled from `source`. */
function encodeCache(source: Buffer, data: Buffer): Buffer {
  return Buffer.concat([Buffer.from(cacheHeader(source, data)), data]);
}

/** Returns V8's data only if it is intact and this build of Node.js compiled it from `source`. */
function readCache(path: string, source: Buffer): Buffer | undefined {
  try {
    const file: Buffer = readFileSync(path);
    const start = file.indexOf('\n') + 1;
    const data = file.subarray(start);
    return file.toString('utf8', 0, start) === cacheHeader(source, data) ? data : undefined;
  } catch {
    // The cache is only an optimization, and an upgrade may have removed the running executable.
    return undefined;
  }
}

module.exports.wrapped = wrapped;
module.exports.encodeCache = encodeCache;
