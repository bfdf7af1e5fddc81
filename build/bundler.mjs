/** Bundles sources in memory. Errors are thrown and not printed, with paths from the root. */
import { relative, resolve, sep } from 'node:path';
import { build } from 'esbuild';
import { licenseNotices } from '../dist/src/tools/bundling/license-notices.js';
import { ROOT } from './sources.mjs';

const SHARED = { absWorkingDir: ROOT, bundle: true, logLevel: 'silent', write: false };

export async function bundleText(options) {
  const { outputFiles } = await build({ ...SHARED, ...options });
  return outputFiles[0].text;
}

/** Returns the paths of these modules, and of all modules that they load at once, except packages. */
export async function staticImportsOf(entryPoints) {
  const options = { entryPoints, platform: 'node', packages: 'external', outdir: ROOT };
  const lazy = {
    name: 'lazy',
    setup({ onResolve }) {
      onResolve({ filter: /^\./ }, ({ kind }) => {
        return kind === 'dynamic-import' ? { external: true } : undefined;
      });
    },
  };
  const { metafile } = await build({ ...SHARED, ...options, plugins: [lazy], metafile: true });
  return new Set(Object.keys(metafile.inputs).map((it) => resolve(ROOT, it)));
}

/** Returns the `path` and `text` of each output. The code ends with the licenses of its inputs. */
export async function bundleWithNotices(options) {
  // The copy of msgpackr belongs to no package, and has its license in a legal comment.
  const result = await build({ ...SHARED, ...options, legalComments: 'inline', metafile: true });
  // An output without a file name has different paths in the two lists.
  const [only] = Object.values(result.metafile.outputs);
  return result.outputFiles.map(({ path, text }) => {
    if (path.endsWith('.map')) return { path, text };
    const { inputs } = result.metafile.outputs[relative(ROOT, path).replaceAll(sep, '/')] ?? only;
    const notices = licenseNotices(Object.keys(inputs).map((it) => resolve(ROOT, it)));
    // The link to a source map must stay on the last line.
    return { path, text: text.replace(/(\/\/# sourceMappingURL=.*\n)?$/, (it) => notices + it) };
  });
}
