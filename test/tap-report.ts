/**
 * Parses a test file's TAP output. Each `test(…)` counts as one test, however many assertions it
 * makes.
 */
import { Parser, type Result } from 'tap-parser';

interface Skipped {
  /** File and test. */
  readonly name: string;
  readonly reason: string;
}

interface Failure {
  /** File, tests and assertion. */
  readonly name: string;
  /** The diagnostics from tap: expected value, actual value and location. */
  readonly details: unknown;
}

export interface FileReport {
  readonly passed: number;
  /** Failed tests; a file that failed outside any test (a crash, a hang, no test) counts as one. */
  readonly failed: number;
  /** Everything marked `skip` or `todo`, at any depth. */
  readonly skipped: readonly Skipped[];
  /** Direct failures: of assertions, and of the file itself. */
  readonly failures: readonly Failure[];
}

export interface Ended {
  readonly name: string;
  readonly tap: string;
  /** How its process ended, if not well. */
  readonly problem: string;
  readonly stderr: string;
}

/** Never throws: output that breaks off counts as a failure. */
export function readReport({ name, tap, problem, stderr }: Ended): FileReport {
  const tests: Result[] = [];
  const skipped: Skipped[] = [];
  const failures: Failure[] = [];

  const note = (path: string, result: Result): void => {
    const full = `${path} > ${result.name}`;
    // A test fails because of what failed in it, which has been noted: children report first.
    const isConsequence = failures.some((inner) => inner.name.startsWith(`${full} > `));
    if (!result.ok && !isConsequence) failures.push({ name: full, details: result.diag });
    const mark = result.skip || result.todo;
    if (mark !== false) {
      skipped.push({ name: full, reason: mark === true ? 'no reason given' : mark });
    }
  };
  const watchDepths = (parser: Parser, path: string): void => {
    parser.on('assert', (result: Result) => note(path, result));
    parser.on('child', (child: Parser) => watchDepths(child, `${path} > ${child.name}`));
  };

  const root = new Parser();
  watchDepths(root, name);
  root.on('assert', (result: Result) => {
    if (!result.skip && !result.todo) tests.push(result);
  });
  root.end(tap);

  const failedTests = tests.filter((result) => !result.ok).length;
  const isWhole = root.ok && tests.length + skipped.length > 0;
  const isConsequence = failedTests > 0 && (problem === '' || problem === 'exit code 1');
  // A crash, a hang, a plan that was not kept, a file without tests: nothing that a test reports.
  const isStray = !isConsequence && (problem !== '' || !isWhole);
  if (isStray) {
    const after = tests.at(-1)?.name ?? 'no test';
    const reason = problem || 'what it wrote is not whole';
    failures.push({ name, details: { reason, after, stderr: stderr.trim() } });
  }
  return {
    passed: tests.length - failedTests,
    failed: isStray ? Math.max(failedTests, 1) : failedTests,
    skipped,
    failures,
  };
}

export interface BatchReport {
  /** The result of the process. Each file counts as one test. */
  readonly whole: FileReport;
  /** The files that have finished. */
  readonly files: (FileReport & { name: string; tap: string; seconds: number })[];
}

/** A subtest at the top level: its indented output, and its result with any diagnostics. */
const SUBTEST = /^# Subtest: (.*)\n([\s\S]*?)^(ok|not ok) \d+ - .*?(?:# time=([\d.]+)(m?s))?$/gm;

/** Parses the output of a batch, in which each file is a subtest. */
export function readBatchReport(ended: Ended): BatchReport {
  const files = [...ended.tap.matchAll(SUBTEST)].map((match) => {
    const [, name = '', indented = '', verdict, time = '0', unit] = match;
    const tap = indented.replace(/^ {4}/gm, '');
    const problem = verdict === 'ok' ? '' : 'exit code 1';
    const seconds = Number(time) / (unit === 's' ? 1 : 1000);
    return { ...readReport({ name, tap, problem, stderr: ended.stderr }), name, tap, seconds };
  });
  return { whole: readReport(ended), files };
}
