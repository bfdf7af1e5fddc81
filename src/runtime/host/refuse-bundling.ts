/**
 * Fails if an application's bundler has included this package, whose threads load its files by
 * path. Entry points import this module first, before another can fail with an obscure error.
 */
import { usage } from '../support/errors.js';

// A bundler drops or changes the module's URL, or rewrites the reference to a neighboring file.
const url: string = import.meta.url ?? '';
const isInPlace =
  url.includes('/host/refuse-bundling.js') &&
  new URL('./clock.js', import.meta.url).pathname.endsWith('/host/clock.js');
if (!isInPlace) {
  throw usage(
    'Conclave cannot be bundled, because its threads load its files by path. Mark it as ' +
      "external: --external:conclave in esbuild, serverExternalPackages: ['conclave'] in " +
      "Next.js, or externals: [/^conclave/] with externalsType: 'commonjs' in webpack",
  );
}

// This function is never called. It only shows a file tracer the modules that threads load.
void (() => import('./thread-modules.js'));
