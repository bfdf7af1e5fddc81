/** Compiles one file of a bundle to CommonJS, and lists its imports. */
import { createJiti, type TransformResult } from 'jiti';
import { COMPONENT_FILE } from '../../../runtime/loader/assets.js';
import {
  type Babel,
  problemOf,
  type SyntaxNode,
  type SyntaxPath,
} from '../../../runtime/loader/syntax.js';
import { TYPESCRIPT_FILE } from '../../../runtime/support/user-module.js';
import { IMPORT_NAMES } from './import-names.js';
import { markFactories } from './mark-factories.js';

export interface CompileJob {
  readonly path: string;
  readonly source: string;
  /** False for a file of an installed package. */
  readonly isOwn: boolean;
  /** Makes an ES module await its imports. */
  readonly isAsync: boolean;
  /** True for the file whose machines `MachineWatch` looks for. */
  readonly isEntry: boolean;
  readonly hasStandIns: boolean;
}

export interface CompiledFile {
  /** Each statement stays on its line. */
  code: string;
  readonly imports: Set<string>;
  /** The arguments of `import()` inside functions. These files are not bundled. */
  readonly lazyImports: Set<string>;
  isModule: boolean;
  hasTopLevelAwait: boolean;
  error?: { readonly message: string; readonly line: number };
}

const { transform } = createJiti(import.meta.url, { fsCache: false }).options;
/** The last result for each file, so that a save compiles only the file that has changed. */
const cache = new Map<string, { readonly source: string; readonly file: CompiledFile }>();

export function compileFile(job: CompileJob): CompiledFile {
  const { source, ...settings } = job;
  const key = JSON.stringify(settings);
  const known = cache.get(key);
  const file = known?.source === source ? known.file : compile(job);
  cache.set(key, { source, file });
  return file;
}

function compile(job: CompileJob): CompiledFile {
  const { path, isOwn, hasStandIns } = job;
  let source = job.source.replace(/^\ufeff/, '').replace(/^#!/, '//');
  if (COMPONENT_FILE.test(path)) source = scriptsOf(source);
  if (hasStandIns && job.isEntry) {
    const pre = ({ path: program }: { path: SyntaxPath }): void => {
      source = markFactories(source, program);
      program.node.body = [];
    };
    runBabel(job, source, [{ pre }]);
  }
  const file: CompiledFile = {
    code: source,
    imports: new Set(),
    lazyImports: new Set(),
    isModule: false,
    hasTopLevelAwait: false,
  };
  if (path.endsWith('.json')) return { ...file, code: `module.exports = ${source}` };
  const isKept = (): boolean => !isOwn && !TYPESCRIPT_FILE.test(path) && !file.isModule;
  const scanner = (babel: Babel): object => importScanner(babel, file, isKept);
  const plugins = hasStandIns ? [scanner, decoratorRemover, IMPORT_NAMES] : [scanner];
  const { code = '', error } = runBabel(job, source, plugins) ?? {};
  if (!error) return isKept() ? file : { ...file, code };
  return { ...file, code: '', error: { message: problemOf(error), line: error.loc?.line ?? 1 } };
}

function runBabel(job: CompileJob, source: string, plugins: object[]): TransformResult | undefined {
  const language = /<script[^>]*lang=.[jt]sx/.test(job.source) ? '.tsx' : '.ts';
  const filename = job.path.replace(COMPONENT_FILE, language);
  const ts = TYPESCRIPT_FILE.test(filename);
  return transform?.({
    source,
    filename,
    async: job.isAsync,
    interopDefault: true,
    ts,
    jsx: (!ts || filename.endsWith('x')) && { runtime: 'automatic' },
    babel: {
      shouldPrintComment: (text: string) => /^import:\S+$/.test(text),
      sourceType: job.isOwn ? 'module' : 'unambiguous',
      parserOpts: { allowReturnOutsideFunction: true },
      plugins,
    },
  });
}

/** Returns the scripts of a Vue or Svelte component, on their original lines. */
function scriptsOf(component: string): string {
  const parts = /<!--.*?-->|(<script\b(?:"[^"]*"|'[^']*'|[^>"'])*>)(.*?)<\/script>|<|[^<]+/gs;
  const blank = (text: string): string => text.replaceAll(/.+/g, '');
  return component.replaceAll(parts, (whole, tag?: string, script?: string) => {
    return tag === undefined || tag.includes('json') ? blank(whole) : `${blank(tag)}${script};`;
  });
}

/** A decorator that is a stand-in would replace its class or field with another stand-in. */
function decoratorRemover({ types }: Babel): object {
  const remove = (node: SyntaxNode): void => {
    if (node.decorators) node.decorators = null;
  };
  return { pre: ({ path }: { path: SyntaxPath }) => types.traverseFast(path.node, remove) };
}

/** A Babel plugin that fills in `file`. `isKept` is true if the source needs no compiling. */
function importScanner({ types }: Babel, file: CompiledFile, isKept: () => boolean): object {
  const addImport = ({ type, callee, arguments: given, argument }: SyntaxNode): void => {
    const isAwaited = type === 'AwaitExpression' && argument?.callee?.name === 'jitiImport';
    const id = (isAwaited ? argument.arguments : given)?.[0]?.value;
    if ((isAwaited || callee?.name === 'require') && typeof id === 'string') file.imports.add(id);
  };
  const enter = (path: SyntaxPath): void => {
    const { type, meta, callee, arguments: given } = path.node;
    const id = given?.[0]?.value;
    if (callee?.type === 'Import' && typeof id === 'string') {
      (path.getFunctionParent() ? file.lazyImports : file.imports).add(id);
    }
    if (type === 'AwaitExpression' || path.node.await) {
      file.hasTopLevelAwait ||= path.getFunctionParent() === null;
    }
    // jiti would replace `import.meta` with absolute paths, which a shared page must not contain.
    if (meta?.name === 'import') path.replaceWith({ type: 'Identifier', name: '__meta' });
  };
  return {
    pre({ path }: { path: SyntaxPath }): void {
      const { node } = path;
      file.isModule = (node.body as SyntaxNode[]).some(({ type }) => /^(Im|Ex)port/.test(type));
      if (isKept()) {
        types.traverseFast(node, addImport);
        node.body = [];
      }
      path.traverse({ enter });
    },
    // By now, the compiler has removed the imports of types.
    post: ({ path }: { path: SyntaxPath }) => types.traverseFast(path.node, addImport),
  };
}
