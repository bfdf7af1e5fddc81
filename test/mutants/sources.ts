/** Parses and type-checks the source files that are mutated. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { globSync } from 'tinyglobby';
import ts from 'typescript';

/** The protocols, storage, clients, the key/value machine, durable statecharts and systems. */
const CHANGED = [
  'machines/**/*.ts',
  'actors/{client,durable,kv,mover,raft,rsm,shards}/**/*.ts',
  'actors/log-cache.ts',
  'src/{runtime/storage,runtime/xstate,services/durable,services/system,store/clients,store/remote}/**/*.ts',
];
/** The registry of size limits, through which the simulator configures a run. */
export const LIMITS = 'machines/limits.ts';
/**
 * Tables of names and reasons, code that displays state, and the invariants, which only read state.
 */
const LEFT_ALONE = ['**/{index,charts,chart,ignored,invariants,overview,job-status}.ts', LIMITS];
/** The code that runs in production, without the simulator, the visualizer and other tools. */
const PRODUCT = ['{machines,actors,src}/**/*.ts', '!src/tools'];

export interface Sources {
  readonly checker: ts.TypeChecker;
  /** By their names from the root, sorted. */
  readonly files: ReadonlyMap<string, ts.SourceFile>;
}

export function changedFiles(root: string): readonly string[] {
  return globSync(CHANGED, { cwd: root, ignore: LEFT_ALONE }).sort();
}

/** Counts the lines of the files that are mutated, and of the whole product. */
export function countLines(root: string): { readonly mutated: number; readonly product: number } {
  const linesOf = (name: string) => readFileSync(join(root, name), 'utf8').split('\n').length - 1;
  const total = (names: readonly string[]) => names.reduce((sum, it) => sum + linesOf(it), 0);
  return { mutated: total(changedFiles(root)), product: total(globSync(PRODUCT, { cwd: root })) };
}

export function readSources(root: string, names = changedFiles(root)): Sources {
  const program = ts.createProgram({
    rootNames: names.map((name) => `${root}/${name}`),
    options: {
      target: ts.ScriptTarget.ES2025,
      module: ts.ModuleKind.NodeNext,
      moduleResolution: ts.ModuleResolutionKind.NodeNext,
      lib: ['lib.es2025.d.ts'],
      strict: true,
      noEmit: true,
      skipLibCheck: true,
      types: names.some((name) => name.startsWith('src/')) ? ['node'] : [],
    },
  });
  const files = names.map((name) => [name, program.getSourceFile(`${root}/${name}`)] as const);
  return {
    checker: program.getTypeChecker(),
    files: new Map(files.flatMap(([name, file]) => (file === undefined ? [] : [[name, file]]))),
  };
}
