/**
 * Splits a CommonJS bundle into chunks, one for each dynamic import and more for their shared code.
 * esbuild can split only ES modules, with which a store needs about 9% more CPU time to start. This
 * file therefore converts the imports and exports of each chunk, as esbuild prints them.
 * A converted import copies a value once, so bundled modules must not use `export let`.
 */
import { isBuiltin } from 'node:module';
import { Script } from 'node:vm';
import { bundleWithNotices } from './bundler.mjs';

/** These aliases keep a converted import as long as the original, so the source map stays valid. */
const BANNER = '"use strict";const $use=require,$load=async(path)=>$use(path);';
const IMPORT =
  /\bimport(?:(\{[^}]*\}|(?:\*as)? [\w$]+ )from)?("(?:\.\/chunk-|node:|piscina)[^"]*")/g;
const DYNAMIC_IMPORT = /import(?=\(\s*"\.\/[^"]+")/g;
const EXPORTS = /export\{([^}]*)\};$/m;

/** Lets esbuild remove unused imports of Node.js modules, which take time to load. */
export const pureNodeModules = {
  name: 'pure-node-modules',
  setup({ onResolve }) {
    onResolve({ filter: /^\w/ }, ({ path }) => {
      if (!isBuiltin(path)) return undefined;
      // Some packages omit the prefix, which `IMPORT` needs.
      return { path: path.replace(/^(node:)?/, 'node:'), external: true, sideEffects: false };
    });
  },
};

function toCommonJs(code) {
  return code
    .replace(IMPORT, (_, names, path) => {
      if (names === undefined) return `$use(${path})`;
      const pattern = names.replace('*as', '   ').replace(/(?<=[\w$]\s+)as(?=\s)/g, ' :');
      return `var${pattern}=$use(${path})`;
    })
    .replace(DYNAMIC_IMPORT, ' $load')
    .replace(EXPORTS, (_, names) => {
      const properties = names.replace(/([\w$]+)\s+as\s+([\w$]+)/g, '$2:$1');
      // Piscina needs this mark to find the default export.
      return `module.exports={__esModule:true,${properties}};`;
    });
}

/** Returns the `path` and `text` of each file. A chunk's name has a hash of its content. */
export async function bundleInChunks(options) {
  const files = await bundleWithNotices({
    ...options,
    format: 'esm',
    splitting: true,
    banner: { js: BANNER },
    plugins: [pureNodeModules, ...options.plugins],
  });
  return files.map(({ path, text }) => {
    if (path.endsWith('.map')) return { path, text };
    const code = toCommonJs(text);
    // An import that was not converted is a syntax error, and fails the build here.
    new Script(code, { filename: path });
    return { path, text: code };
  });
}
