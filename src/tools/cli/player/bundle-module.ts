/** Bundles a user's module and its imports for a browser. `runBundle` runs the result. */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { ASSET } from '../../../runtime/loader/assets.js';
import { isLibrary } from '../../../runtime/loader/frames.js';
import { ProjectLayout } from '../../../runtime/loader/project-layout.js';
import { ImportResolver } from '../../../runtime/loader/resolver.js';
import { encodingErrorOf } from '../../../runtime/loader/sources.js';
import { licenseNotices } from '../../bundling/license-notices.js';
import { type Bundle, type BundledFile, CONCLAVE_ID, XSTATE_ID } from '../../viz/play/bundle.js';
import { type CompiledFile, compileFile } from './compile-file.js';

/** The limit on source text. With stand-ins, the most distant files beyond it are replaced. */
const MEGABYTES_MAX = 5;
const CODE_FILE = /\.([cm]?[jt]sx?|json|vue|svelte)$/;

/** Undefined for a file of the project that is beyond the limit. */
type Target = BundledFile['imports'][string] | { readonly missing: string } | undefined;

export interface BundleOptions {
  /** Prepares the bundle for `MachineWatch`. A file that cannot be bundled throws when it runs. */
  readonly hasStandIns?: boolean;
  /** Leaves out the calls of `MachineWatch`, for a caller that needs only the exports. */
  readonly skipsWatch?: boolean;
  /** Leaves the installed packages out, for a caller that only lists the project's files. */
  readonly skipsPackages?: boolean;
  /** Gets each file of the project before the file is read. */
  readonly onFile?: (path: string) => void;
  /** Gets each import of the project that does not resolve. */
  readonly onMissing?: (id: string, importer: string) => void;
  readonly signal?: AbortSignal;
}

/** Rejects with the reason if the module cannot run in a browser. */
export async function bundleModule(file: string, options: BundleOptions = {}): Promise<Bundle> {
  return await new Bundler(realpathSync(file), options).bundle({ mayAwait: false });
}

class Bundler {
  readonly #options: BundleOptions;
  readonly #resolver = new ImportResolver();
  readonly #layout = new ProjectLayout(this.#resolver);
  readonly #paths: string[];
  #bytes = 0;

  constructor(entry: string, options: BundleOptions) {
    this.#paths = [entry];
    this.#options = options;
  }

  async bundle({ mayAwait }: { readonly mayAwait: boolean }): Promise<Bundle> {
    const { hasStandIns = false, skipsWatch, onFile, signal } = this.#options;
    const files: BundledFile[] = [];
    // The loop also visits the paths that `#link` appends.
    for (const [at, path] of this.#paths.entries()) {
      // A large project takes seconds, in which the command must still serve its page.
      await setImmediate();
      signal?.throwIfAborted();
      const isOwn = at === 0 || !isLibrary(path);
      if (isOwn) onFile?.(path);
      const job = {
        path,
        isOwn,
        hasStandIns,
        isEntry: at === 0 && !skipsWatch,
        isAsync: mayAwait && isOwn,
      };
      // A distant file may need a plugin of the user's compiler.
      const isNear = at === 0 || (isOwn && Object.values(files[0]?.imports ?? {}).includes(at));
      const mustCompile = isNear || !hasStandIns;
      const encodingError = mustCompile && encodingErrorOf(path);
      if (encodingError) throw encodingError;
      const compiled = compileFile({ ...job, source: readFileSync(path, 'utf8') });
      if (compiled.hasTopLevelAwait && !mayAwait) return await this.bundle({ mayAwait: true });
      let { code, error } = compiled;
      if (error !== undefined) {
        const message = `${basename(path)}:${error.line}: ${error.message}`;
        const cause = { message: error.message, stack: `at ${path}:${error.line}` };
        if (mustCompile) throw new Error(message, { cause });
        code = `throw new SyntaxError(${JSON.stringify(message)})`;
      }
      const imports = this.#importsOf(compiled, job);
      const { isModule } = compiled;
      files.push({ code, ...imports, isOwn, isModule, isAsync: job.isAsync && isModule });
    }
    const notices = licenseNotices(this.#paths.filter(isLibrary));
    return files.map((it, at) => (at === 0 ? { ...it, code: it.code + notices } : it));
  }

  #importsOf(
    { imports, lazyImports, isModule }: CompiledFile,
    { path, isOwn }: { readonly path: string; readonly isOwn: boolean },
  ): Pick<BundledFile, 'imports' | 'missing'> {
    const { hasStandIns, onFile, onMissing } = this.#options;
    for (const id of isOwn && onFile ? lazyImports : []) {
      onFile?.(this.#resolver.resolve(id, path) || path);
    }
    const targetOf = (id: string): Target => {
      let found = this.#resolver.resolve(id, path);
      if (hasStandIns && isOwn && !isBuiltin(id)) found ??= this.#layout.resolve(id, path);
      if (found === false) return 'empty';
      if (ASSET.test(found ?? id)) return 'asset';
      if (found !== undefined) return this.#link(found);
      if (!isBuiltin(id)) {
        if (isOwn) onMissing?.(id, path);
        return { missing: 'not found' };
      }
      // A CommonJS library may require a built-in only if it detects Node.js.
      if (!hasStandIns && (isOwn || isModule)) throw new Error(`${basename(path)} imports ${id}`);
      return { missing: 'needs Node.js' };
    };
    const result = { imports: {}, missing: {} };
    for (const id of [...imports].filter((it) => !XSTATE_ID.test(it) && !CONCLAVE_ID.test(it))) {
      const target = targetOf(id);
      if (typeof target === 'object') Object.assign(result.missing, { [id]: target.missing });
      else if (target !== undefined) Object.assign(result.imports, { [id]: target });
    }
    return result;
  }

  #link(path: string): Target {
    if (this.#paths.includes(path)) return this.#paths.indexOf(path);
    if (this.#options.skipsPackages && isLibrary(path)) return 'empty';
    if (!CODE_FILE.test(path) || /\.d\.ts$/.test(path)) return { missing: 'not JavaScript' };
    const bytes = this.#bytes + statSync(path).size;
    if (bytes > MEGABYTES_MAX * 1e6) {
      const missing = `over ${MEGABYTES_MAX} MB of code`;
      if (this.#options.hasStandIns) return isLibrary(path) ? { missing } : undefined;
      throw new Error(`it imports ${missing}`);
    }
    this.#bytes = bytes;
    return this.#paths.push(path) - 1;
  }
}
