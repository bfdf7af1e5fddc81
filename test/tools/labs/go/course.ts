/** The test Raft in `course/`, in the layouts of different years, and the installations of Go. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { ROOT } from '../../../suites.js';

export const COURSE = join(ROOT, 'test/tools/labs/go/course');

/** The folder of each `go` on the PATH. `.ci/run extended` has Debian's and the newest. */
export const GO_FOLDERS: readonly string[] = [
  ...new Set(
    (process.env['PATH'] ?? '')
      .split(delimiter)
      .filter((it) => existsSync(join(it, 'go')))
      .map((it) => realpathSync(it)),
  ),
];

export const withGo = { timeout: 0, skip: GO_FOLDERS.length === 0 && 'golang-go is not installed' };

/** Only these names tell the command what the tester of a year does. */
const TESTERS = {
  2020: 'func make_config() {}\nfunc (cfg *config) start1() {\n\tgo read()\n\tMake()\n}',
  2021:
    'func make_config() {}\nfunc (cfg *config) start1() {\n\tMake()\n\tgo read()\n}\n' +
    'func applierSnap(rf *Raft) { rf.CondInstallSnapshot(0, 0, nil) }',
  2022:
    'func make_config() {}\nfunc applierSnap(rf *Raft) { rf.CondInstallSnapshot(0, 0, nil) }\n' +
    'func ingestSnap() {}',
  2024: 'func make_config() {}\nfunc applierSnap() {}\nfunc ingestSnap() {}\n// rf.CondInstallSnapshot(',
  2025: 'func makeTest() {}\nfunc applierSnap() {}\nfunc ingestSnap() {}',
} as const;
export type Year = keyof typeof TESTERS;

/** This Raft refuses every second snapshot that it has sent to the service, and sends it again. */
const CONDITIONAL = `
var refusals int

func (rf *Raft) CondInstallSnapshot(term int, index int, snapshot []byte) bool {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if refusals++; refusals%2 == 0 {
		return true
	}
	println("refuses a snapshot")
	return false
}
`;

export function edit(
  file: string,
  ...edits: readonly (readonly [RegExp | string, string])[]
): void {
  let text = readFileSync(file, 'utf8');
  for (const [from, to] of edits) text = text.replaceAll(from, to);
  writeFileSync(file, text);
}

/** Copies the course into `root`, and returns the folder of its Raft. */
export function courseOf(year: Year, root: string): string {
  cpSync(COURSE, root, { recursive: true, filter: (it) => !it.endsWith('.conclave') });
  const folder = join(root, year === 2025 ? 'raft1' : 'raft');
  renameSync(join(root, 'raft'), folder);
  const raft = join(folder, 'raft.go');
  const editAll = (...edits: [RegExp | string, string][]): void => {
    for (const name of readdirSync(folder)) edit(join(folder, name), ...edits);
  };
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  if (year === 2020) {
    rmSync(join(root, 'go.mod'));
    editAll(['"6.5840/', '"../'], ['\n', '\r\n'], [/^package/g, '\ufeffpackage']);
  } else if (year <= 2022) {
    write('go.mod', 'module 6.824\n\ngo 1.15\n');
    editAll(['"6.5840/', '"6.824/']);
    edit(raft, [/$(?![\s\S])/g, CONDITIONAL]);
    // A refused snapshot is sent twice, so that the second one is accepted.
    edit(raft, [
      'rf.mu.Unlock()\n\t\tapplyCh <- message\n',
      '$&\t\tif message.SnapshotValid {\n\t\t\tapplyCh <- message\n\t\t}\n',
    ]);
  } else if (year === 2025) {
    const [applyMsg = ''] =
      /type ApplyMsg struct .*?\n\}\n/s.exec(readFileSync(raft, 'utf8')) ?? [];
    write('raftapi/raftapi.go', `package raftapi\n\n${applyMsg}`);
    write('tester1/config.go', 'package tester\n\nimport _ "example.com/not/installed"\n');
    renameSync(join(folder, 'persister.go'), join(root, 'tester1/persister.go'));
    edit(join(root, 'tester1/persister.go'), ['package raft', 'package tester']);
    edit(
      raft,
      [applyMsg, ''],
      [/\bApplyMsg\b/g, 'raftapi.ApplyMsg'],
      ['*Persister', '*tester.Persister'],
      ['"6.5840/labrpc"', '$&\n\t"6.5840/raftapi"\n\t"6.5840/tester1"'],
      ['go rf.ticker()', '$&\n\ttester.Annotate("server", "starts", "with a ticker")'],
    );
  }
  const tester = `package raft\n\nimport "testing"\n\nconst Interval = 10\n\n${TESTERS[year]}\n`;
  writeFileSync(join(folder, year === 2025 ? 'test.go' : 'config.go'), tester);
  return folder;
}
