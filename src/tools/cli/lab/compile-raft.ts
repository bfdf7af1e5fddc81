/**
 * Compiles a user's Raft with the bundler of `viz`, and adds a counter to each loop. The counter
 * stops an endless loop at the same iteration in every run, also in a browser. No code runs here.
 */

import { realpathSync, statSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { createJiti } from 'jiti';
import { freshUrlOf, linkErrorOf } from '../../../runtime/loader/hooks.js';
import { ImportResolver } from '../../../runtime/loader/resolver.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { MODULE_FILE } from '../../../runtime/support/user-module.js';
import { LOOP_GUARD, NO_PROMISES } from '../../labs/own/module-scope.js';
import type { RaftCode } from '../../labs/own/raft-module.js';
import { bundleModule } from '../player/bundle-module.js';

/** The parts of Babel's interface that this file uses. jiti has Babel, but not its types. */
interface Path {
  readonly node: {
    readonly async?: boolean;
    readonly loc?: { readonly start: { readonly line: number } };
    readonly body: { readonly body: object[] };
  };
  readonly scope: { generateUid(name: string): string };
  ensureBlock(): void;
  insertBefore(node: object): void;
  traverse(visitor: Record<string, (path: Path) => void>): void;
}

interface Babel {
  readonly template: { readonly statement: { ast(code: string): object } };
}

const { transform } = createJiti(import.meta.url, { fsCache: false }).options;

export function requireRaftFile(file: string): void {
  if (MODULE_FILE.test(file) && statSync(file, { throwIfNoEntry: false })?.isFile()) return;
  const problem = /\.\w+$/.test(file)
    ? `there is no TypeScript or JavaScript file ${resolve(file)}; check the path`
    : `there is no Raft at ${resolve(file)}. For Go, name the folder of your raft.go, such as ` +
      './src/raft or ./src/raft1. For TypeScript, name the file';
  throw new ConclaveError('INPUT', `${problem}, or create one with 'lab init'`);
}

/** Rejects with an `INPUT` error that has the file and the line. */
export async function compileRaft(file: string): Promise<RaftCode> {
  requireRaftFile(file);
  try {
    const bundle = await bundleModule(file);
    // In a bundle, a misspelled import would be undefined.
    const linkError = await linkErrorOf(freshUrlOf(pathToFileURL(file).href));
    if (linkError instanceof SyntaxError) throw linkError;
    // A bundle has no paths, because pages are shared. Each file comes after its first importer.
    const paths = [realpathSync(file)];
    const resolver = new ImportResolver();
    return bundle.map(({ code, imports, isOwn }, at) => {
      const path = paths[at];
      if (!isOwn || path === undefined) return { name: undefined, imports, code };
      for (const [id, target] of Object.entries(imports)) {
        if (typeof target === 'number') paths[target] = resolver.resolve(id, path) || id;
      }
      return { name: basename(path), imports, code: instrument(basename(path), code) };
    });
  } catch (cause) {
    const problem = messageOf(cause);
    const advice = isBuiltin(/ imports (\S+)$/.exec(problem)?.[1] ?? '')
      ? "; your Raft also runs in a browser, so remove the imports of Node.js's modules"
      : '';
    throw new ConclaveError('INPUT', `cannot load ${file}: ${problem}${advice}`, { cause });
  }
}

function instrument(name: string, source: string): string {
  let asyncLine: number | undefined;
  const counted = new Set<object>();
  const plugin = ({ template }: Babel) => ({
    pre: ({ path }: { path: Path }): void =>
      path.traverse({
        Function({ node }) {
          if (node.async) asyncLine ??= node.loc?.start.line;
        },
        AwaitExpression({ node }) {
          asyncLine ??= node.loc?.start.line;
        },
        Loop(loop) {
          // Babel visits a loop again after it has moved the loop into a block.
          if (counted.has(loop.node)) return;
          counted.add(loop.node);
          const counter = loop.scope.generateUid('iterations');
          loop.ensureBlock();
          loop.node.body.body.unshift(template.statement.ast(`${LOOP_GUARD}(++${counter});`));
          loop.insertBefore(template.statement.ast(`var ${counter} = 0;`));
        },
      }),
  });
  const result = transform?.({ source, filename: 'compiled.js', babel: { plugins: [plugin] } });
  if (asyncLine !== undefined)
    throw new Error(`${name}:${asyncLine} uses async or await, ${NO_PROMISES}`);
  if (result === undefined || result.error) throw new Error(`${name}: ${messageOf(result?.error)}`);
  return result.code;
}
