/**
 * Compiles a file that Node.js cannot run as it is. An ES module stays one, so that Node.js links
 * it and refuses a missing export. `hooks.ts` requires this file in the middle of an import, so it
 * imports nothing that the user's module may be loading too.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { compileFunction } from 'node:vm';
import type { Jiti } from 'jiti';
import type { ImportSite } from './commonjs.js';
import type { CompiledFile } from './compiled.js';
import { DECORATOR_HEAD, hasDecorators, importedPath, jitiFor } from './jiti.js';
import { problemOf, type SyntaxNode, type SyntaxPath } from './syntax.js';

/** These plugins of jiti convert a module to CommonJS, and no option of jiti turns them off. */
const TO_COMMONJS = /^transform-modules-commonjs$|import-meta/;
const TYPESCRIPT = /\.([cm]?ts|tsx)$/;
const MENTIONS_EXPORTS = /\b(export\s*=|module\.exports\b|exports\.)/;
const REQUIRE = "process.getBuiltinModule('module').createRequire(import.meta.url)";
const INTEROP = JSON.stringify(fileURLToPath(new URL('./commonjs.js', import.meta.url)));
/** Defines the globals that CommonJS or a bundler would provide. */
const GLOBALS: Readonly<Record<string, string>> = {
  require: `var require = ${REQUIRE};`,
  module: 'var module = {};',
  __filename: 'var __filename = import.meta.filename;',
  __dirname: 'var __dirname = import.meta.dirname;',
  'import.meta.env': 'import.meta.env = process.env;',
};

/** Returns the compiled form of another file, or undefined while that file is being compiled. */
type CompiledAt = (path: string) => CompiledFile | undefined;

/** Throws a `SyntaxError` with the position. */
export function compile(path: string, source: string, compiledAt: CompiledAt): CompiledFile {
  const jiti = jitiFor(path);
  const file = new FileRewriter(path, jiti, compiledAt);
  const plugin = {
    pre: (it: { path: SyntaxPath }) => file.beforeTypesAreRemoved(it.path),
    post: (it: { path: SyntaxPath }) => file.afterTypesAreRemoved(it.path),
  };
  const result = jiti.options.transform?.({
    source: source.replace(/^#!/, '//'),
    filename: path,
    ts: TYPESCRIPT.test(path),
    jsx: path.endsWith('x') && { runtime: 'automatic' },
    babel: {
      plugins: [plugin],
      wrapPluginVisitorMethod: (name: string, _phase: string, visit: unknown) =>
        TO_COMMONJS.test(name) ? () => {} : visit,
    },
  });
  if (result === undefined || result.error) {
    const { line = 1, column = 0 } = result?.error.loc ?? {};
    throw new SyntaxError(`${problemOf(result?.error)}\n ${path}:${line}:${column + 1}`);
  }
  const { head, format, needsGlobals, types, reexported } = file;
  return { source, code: head + result.code, format, needsGlobals, types, reexported };
}

/** Makes the changes to imports and exports that depend on other files, and finds the globals. */
class FileRewriter {
  /** The code that goes before the first line. It has no line break. */
  head = '';
  format: CompiledFile['format'] = 'module';
  needsGlobals = false;
  types: string[] = [];
  /** The paths of `export * from`. */
  readonly reexported: string[] = [];
  readonly #path: string;
  readonly #jiti: Jiti;
  readonly #compiledAt: CompiledAt;

  constructor(path: string, jiti: Jiti, compiledAt: CompiledAt) {
    this.#path = path;
    this.#jiti = jiti;
    this.#compiledAt = compiledAt;
  }

  /**
   * Babel reads one file at a time. It cannot know that an imported name is a type, if the name is
   * exported again or appears in the metadata of a decorator.
   */
  beforeTypesAreRemoved(program: SyntaxPath): void {
    this.types = program.get('body').flatMap(exportedNames);
    const isDecorated = hasDecorators(program);
    if (isDecorated) this.head = DECORATOR_HEAD;
    for (const { node } of program.get('body')) {
      if (!node.source) continue;
      // Without its attribute, a JSON file has named exports too.
      if (String(node.source.value).endsWith('.json')) {
        Object.assign(node, { attributes: [], assertions: [] });
      }
      if (node.type === 'ExportAllDeclaration') this.reexported.push(this.#targetOf(node));
      for (const item of node.specifiers ?? []) {
        const uses = item.imported && program.scope.getBinding(item.local?.name)?.referencePaths;
        const exported = (uses?.map((use) => use.parent) ?? [item]).filter((it) => it.exported);
        const name = nameOf(item.imported ?? item.local);
        if ((exported.length === 0 && !isDecorated) || !this.#isType(name, this.#targetOf(node)))
          continue;
        for (const it of [item, ...exported]) {
          Object.assign(it, { importKind: 'type', exportKind: 'type' });
        }
      }
    }
  }

  afterTypesAreRemoved(program: SyntaxPath): void {
    const values = new Set(program.get('body').flatMap(exportedNames));
    this.types = this.types.filter((name) => !values.has(name));
    const { used, tested } = globalsIn(program);
    this.needsGlobals = used.difference(tested).size > 0;
    const statements = program.get('body').map(({ node }) => node);
    if (used.has('exports') && values.size + this.reexported.length === 0) {
      this.format = 'commonjs';
      const imports = statements.filter(({ type }) => type === 'ImportDeclaration');
      const bind = (it: SyntaxNode) =>
        this.#bind(it, `require(${JSON.stringify(it.source?.value)})`);
      this.head = `'use strict';${this.head}${imports.map(bind).join('')}`;
      // Babel adds `export {}` if it has removed all imports.
      program.node.body = statements.filter(({ type }) => !/^(Im|Ex)port/.test(type));
      return;
    }
    for (const name of used) this.head += GLOBALS[name] ?? '';
    for (const [at, node] of statements.entries()) {
      if (node.type !== 'ImportDeclaration' || !this.#isCommonJs(this.#targetOf(node))) continue;
      // The import itself stays, so that the modules run in the same order.
      const local = { type: 'Identifier', name: `_conclaveImport${at}` };
      this.head += this.#bind(node, local.name);
      Object.assign(node, { specifiers: [{ type: 'ImportNamespaceSpecifier', local }] });
    }
  }

  /** Returns code that declares the names of an import, given the code for the loaded module. */
  #bind({ specifiers = [], source, loc }: SyntaxNode, loaded: string): string {
    const keyOf = ({ type, imported }: SyntaxNode): string[] =>
      type === 'ImportNamespaceSpecifier' ? [] : [imported ? nameOf(imported) : 'default'];
    const site: ImportSite = {
      path: this.#path,
      line: loc?.start.line ?? 1,
      specifier: String(source?.value),
      names: specifiers.flatMap(keyOf),
    };
    const require = this.format === 'module' ? REQUIRE : 'require';
    const exports = `${require}(${INTEROP}).exportsOf(${loaded}, ${JSON.stringify(site)})`;
    const declare = (it: SyntaxNode): string => {
      const member = keyOf(it).map((key) => JSON.stringify([key]));
      return `const ${it.local?.name} = ${exports}${member.join('')};`;
    };
    return `${loaded};${specifiers.map(declare).join('')}`;
  }

  /** Returns '' unless the statement imports a file. */
  #targetOf({ source }: SyntaxNode): string {
    return importedPath(this.#jiti, String(source?.value)) ?? '';
  }

  #isCommonJs(path: string): boolean {
    if (!TYPESCRIPT.test(path)) return /\.c?js$/.test(path) && isScript(path);
    // The test of the text saves compiling each import here, in a deep recursion.
    const mayBe = MENTIONS_EXPORTS.test(readFileSync(path, 'utf8'));
    return mayBe && this.#compiledAt(path)?.format === 'commonjs';
  }

  #isType(name: string, target: string): boolean {
    // The loop also visits the files that it adds to the set.
    const paths = new Set([target]);
    for (const path of paths) {
      const file = TYPESCRIPT.test(path) ? this.#compiledAt(path) : undefined;
      if (file?.types.includes(name)) return true;
      for (const next of file?.reexported ?? []) paths.add(next);
    }
    return false;
  }
}

function nameOf(node: SyntaxNode | undefined): string {
  return node?.name ?? String(node?.value);
}

function exportedNames(statement: SyntaxPath): string[] {
  const { type, specifiers = [], declaration } = statement.node;
  if (type === 'ExportDefaultDeclaration') return ['default'];
  if (type !== 'ExportNamedDeclaration') return [];
  if (!declaration) return specifiers.map((it) => nameOf(it.exported));
  if (declaration.id) return [nameOf(declaration.id)];
  return Object.keys(statement.get('declaration').getOuterBindingIdentifiers());
}

/** Returns the `GLOBALS` and `exports` that the code reads, and those whose presence it tests. */
function globalsIn(program: SyntaxPath): Record<'used' | 'tested', Set<string>> {
  const found = { used: new Set<string>(), tested: new Set<string>() };
  const enter = (path: SyntaxPath): void => {
    const { name = '', object, property } = path.node;
    if (object?.meta?.name === 'import' && property?.name === 'env') {
      found.used.add('import.meta.env');
      if (path.parent.type !== 'MemberExpression') found.tested.add('import.meta.env');
    }
    if (!(Object.hasOwn(GLOBALS, name) || name === 'exports')) return;
    if (!path.isReferencedIdentifier() || path.scope.getBinding(name)) return;
    const global = name === 'module' && path.parent.property?.name === 'exports' ? 'exports' : name;
    found.used.add(global);
    if (path.parent.operator === 'typeof') found.tested.add(global);
  };
  // The bindings must not include names that only `declare` has introduced.
  program.scope.crawl();
  program.traverse({ enter });
  return found;
}

/** Node.js tells CommonJS from an ES module in the same way. */
function isScript(path: string): boolean {
  try {
    compileFunction(readFileSync(path, 'utf8'));
    return true;
  } catch {
    return false;
  }
}
