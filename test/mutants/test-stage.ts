/** Runs the test files of one suite against the mutants that have survived so far. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { globSync } from 'tinyglobby';
import { endAll } from '../run-file.js';
import type { Mutant } from './mutant.js';
import { MutatedBuild } from './mutated-build.js';
import { isCaught, type Result } from './report.js';
import { type TestRun, testMutants } from './test-verdicts.js';

const SUITES = {
  quick: { files: ['test/**/*.test.ts', '!**/*.*.test.ts'], firstLimitMs: 15_000 },
  system: { files: ['test/**/*.system.test.ts'], firstLimitMs: 90_000 },
};
/** These tests read the project's files, or compare them with generated ones. */
const NOT_BEHAVIOR = ['test/{docs,installation,lint,mutants}/**'];

export interface TestStageOptions {
  readonly root: string;
  readonly suite: keyof typeof SUITES;
  /** Selects the files. The default is every quick test, and the system tests near a mutant. */
  readonly files: RegExp | undefined;
  readonly jobs: number;
  /** No file starts after this. */
  readonly signal: AbortSignal;
  readonly resultOf: (mutant: Mutant) => Result;
  readonly onResult: (result: Result) => void;
  /** `failure` is set if the file fails without any mutant. */
  readonly onFileEnd: (file: string, seconds: number, failure: string | undefined) => void;
}

export async function runTestStage(
  mutants: readonly Mutant[],
  options: TestStageOptions,
): Promise<void> {
  const { root, suite, files, signal, resultOf } = options;
  const build = new MutatedBuild(root, mutants);
  const waiting = orderedFiles(mutants, options);
  const work = async (): Promise<void> => {
    for (let next = waiting.shift(); next && !signal.aborted; next = waiting.shift()) {
      const { file, near } = next;
      const open = mutants.filter((it) => {
        return !isCaught(resultOf(it)) && !resultOf(it).passedFiles?.includes(file);
      });
      const isSelected =
        files?.test(file) ?? (suite === 'quick' || open.some((it) => near.has(it)));
      if (!isSelected || open.length === 0) continue;
      const startedMs = performance.now();
      const failure = await testMutants(
        {
          firstLimitMs: SUITES[suite].firstLimitMs,
          run: (active, limitMs) => build.run(file, active, limitMs),
          isCaught: (mutant) => isCaught(resultOf(mutant)),
          onVerdict: (mutant, run) => {
            // Another job may have caught the mutant in the meantime.
            if (!isCaught(resultOf(mutant))) options.onResult(withRun(resultOf(mutant), file, run));
          },
        },
        open,
      );
      options.onFileEnd(file, (performance.now() - startedMs) / 1000, failure);
    }
  };
  try {
    await Promise.all(Array.from({ length: options.jobs }, work));
  } finally {
    endAll();
    build.remove();
  }
}

function withRun(result: Result, file: string, { failure, isTimeout, reached }: TestRun): Result {
  const { mutant, passedFiles = [], reachedFiles = [] } = result;
  const isReached = reached.includes(mutant);
  if (failure !== undefined) {
    return isReached ? { ...result, failedTest: { name: failure, isTimeout } } : result;
  }
  return {
    ...result,
    passedFiles: [...passedFiles, file],
    reachedFiles: isReached ? [...reachedFiles, file] : reachedFiles,
  };
}

/** The suite's files, each with the mutants that it is near to. The nearest files come first. */
function orderedFiles(
  mutants: readonly Mutant[],
  { root, suite }: TestStageOptions,
): { readonly file: string; readonly near: ReadonlySet<Mutant> }[] {
  const files = globSync(SUITES[suite].files, { cwd: root, ignore: NOT_BEHAVIOR }).sort();
  const scored = files.map((file) => {
    const text = readFileSync(join(root, file), 'utf8');
    const near = mutants.filter((it) => subjectOf(it.file) === subjectOf(file));
    const importsOne = near.some((it) => text.includes(it.file.replace(/ts$/, 'js')));
    return { file, near: new Set(near), score: Number(near.length > 0) + Number(importsOne) };
  });
  return scored.sort((a, b) => b.score - a.score);
}

/** The subject of both `actors/kv/locks.ts` and `test/services/kv/lock.test.ts` is `kv`. */
function subjectOf(file: string): string | undefined {
  const [layer, subject] = posix.dirname(file.replace(/^(src|test)\//, '')).split('/');
  return subject ?? layer;
}
