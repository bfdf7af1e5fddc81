/**
 * Reads a student's folder of lab 3. Students rename modules and mix the skeletons of different
 * years, so this looks at what the files contain, and never decides on a year.
 */
import { readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { ConclaveError } from '../../../../runtime/support/errors.js';
import { RAFT_TESTS } from '../../../labs/catalog.js';
import type { CourseTester } from '../../../labs/go-raft/go-code.js';

export interface CourseFolder {
  /** The path as the user has written it, and the folder's real path. */
  readonly operand: string;
  readonly path: string;
  /** The solution's files and the tester's, by path, each without its comments. */
  readonly solution: ReadonlyMap<string, string>;
  readonly testerFiles: ReadonlyMap<string, string>;
  readonly tester: CourseTester;
}

/** Each of the tester's files in any year has one of these. The build keeps persister.go. */
const TESTER_CODE = /^type (rfsrv|Rfproxy|TesterProxy) struct|^func (make_config|makeTest)\(/m;
const MAKE = /^func Make\(/m;
const COMMENT_OR_STRING =
  /\/\/.*|\/\*[\s\S]*?\*\/|("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])+'|`[^`]*`)/g;
/** From 2025 these tests run on the unreliable network, under their old names. */
const UNRELIABLE_FROM_2025 = ['SnapshotAllCrash', 'SnapshotInit'];

/** Whether the operand is a Go file, or a folder that has one. */
export function isGoPath(operand: string): boolean {
  return operand.endsWith('.go') || goFilesIn(operand).length > 0;
}

/** Returns the folder of an operand for which `isGoPath` holds. */
export function folderOf(operand: string): string {
  return operand.endsWith('.go') ? dirname(operand) : operand;
}

/** Returns no files for a path that is not a folder. Like Go, it ignores editors' hidden files. */
export function goFilesIn(folder: string): string[] {
  try {
    const names = readdirSync(folder).filter((it) => /^[^._].*\.go$/.test(it));
    return names.sort().map((it) => join(folder, it));
  } catch {
    return [];
  }
}

/** Returns a file's text without comments, and without a byte order mark. */
export function readCode(file: string): string {
  return new TextDecoder().decode(readFileSync(file)).replace(COMMENT_OR_STRING, '$1');
}

export function requireGoPath(operand: string): void {
  if (statSync(operand, { throwIfNoEntry: false })) return;
  throw new ConclaveError('INPUT', `there is no file ${resolve(operand)}; check the path`);
}

export function readCourseFolder(operand: string): CourseFolder {
  requireGoPath(operand);
  const path = realpathSync(folderOf(operand));
  const solution = new Map<string, string>();
  const testerFiles = new Map<string, string>();
  for (const file of goFilesIn(path)) {
    const code = readCode(file);
    const isTester = file.endsWith('_test.go') || (TESTER_CODE.test(code) && !MAKE.test(code));
    (isTester ? testerFiles : solution).set(file, code);
  }
  if (!MAKE.test(textOf(solution))) {
    throw new ConclaveError(
      'INPUT',
      `no file in ${path} has Raft's func Make; name the folder of your raft.go, ` +
        'such as ./src/raft or ./src/raft1',
    );
  }
  return {
    operand,
    path,
    solution,
    testerFiles,
    tester: testerOf(textOf(solution), textOf(testerFiles)),
  };
}

/** The error for a limit of this tool, as opposed to a mistake of the student. */
export function cannotRun({ operand }: CourseFolder, reason: string): ConclaveError {
  return new ConclaveError('INPUT', `cannot run ${operand}: ${reason}`);
}

export function textOf(files: ReadonlyMap<string, string>): string {
  return [...files.values()].join('\n');
}

/** If the folder has no tester, the solution's methods show which one it was written for. */
function testerOf(solution: string, tester: string): CourseTester {
  const hasMethod = (name: string): boolean => new RegExp(`\\) ${name}\\(`).test(solution);
  const hasTester = /func (make_config|makeTest)\(/.test(tester);
  const hasSnapshots = hasTester
    ? /\bapplierSnap\b/.test(tester)
    : hasMethod('Snapshot') && /\bSnapshotValid\b/.test(solution);
  const checksOrder = hasTester ? /\bingestSnap\b/.test(tester) : !hasMethod('CondInstallSnapshot');
  const [starter = ''] = /\) start1\([\s\S]*?\n\}/.exec(tester) ?? [];
  const isTester1 = /\/tester1"/.test(solution);
  const listed = [...tester.matchAll(/^func Test(\w+)[23][A-D]\(/gm)].map(([, name = '']) => {
    return isTester1 && UNRELIABLE_FROM_2025.includes(name) ? `${name}Unreliable` : name;
  });
  const tests = RAFT_TESTS.filter(({ name, part }) => {
    return (listed.length === 0 || listed.includes(name)) && (part !== 'D' || hasSnapshots);
  });
  return {
    tests: tests.map(({ name }) => name),
    readsDuringMake: hasTester ? /\bgo [\s\S]*\bMake\(/.test(starter) : !hasSnapshots,
    asksBeforeInstall:
      hasMethod('CondInstallSnapshot') && (!hasTester || /\.CondInstallSnapshot\(/.test(tester)),
    checksOrder,
    expectsReplay: isTester1 && !/\bRfproxy\b/.test(tester),
    checksTypes: hasTester && !/\bRfproxy\b/.test(tester),
  };
}
