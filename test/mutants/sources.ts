/** Parses and type-checks the source files that are mutated. */
import { globSync } from 'tinyglobby';
import ts from 'typescript';

/** The files that determine the system's behavior. */
const CHANGED = ['machines/**/*.ts', 'actors/{mover,raft,rsm,shards}/**/*.ts'];
/**
 * Tables of names and reasons, code that displays state, and the invariants, which only read state.
 */
const LEFT_ALONE = ['**/{index,charts,chart,ignored,invariants,overview,job-status}.ts'];

export interface Sources {
  readonly checker: ts.TypeChecker;
  /** By their names from the root, sorted. */
  readonly files: ReadonlyMap<string, ts.SourceFile>;
}

export function changedFiles(root: string): readonly string[] {
  return globSync(CHANGED, { cwd: root, ignore: LEFT_ALONE }).sort();
}

export function readSources(root: string, names = changedFiles(root)): Sources {
  const program = ts.createProgram({
    rootNames: names.map((name) => `${root}/${name}`),
    options: {
      target: ts.ScriptTarget.ES2022,
      module: ts.ModuleKind.NodeNext,
      moduleResolution: ts.ModuleResolutionKind.NodeNext,
      lib: ['lib.es2023.d.ts'],
      strict: true,
      noEmit: true,
      skipLibCheck: true,
      types: [],
    },
  });
  const files = names.map((name) => [name, program.getSourceFile(`${root}/${name}`)] as const);
  return {
    checker: program.getTypeChecker(),
    files: new Map(files.flatMap(([name, file]) => (file === undefined ? [] : [[name, file]]))),
  };
}
