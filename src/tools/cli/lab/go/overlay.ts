/** Arranges the build of a student's Raft: the shims replace the course's tester and network. */
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type CourseFolder, cannotRun, goFilesIn, readCode, textOf } from './course-folder.js';
import { GoTool } from './go-tool.js';

/** The build copies the shims into `dist/`. */
const LABS = fileURLToPath(new URL('../../../labs/', import.meta.url));
/** The names of the added packages, which no student's folder has. */
const BRIDGE = 'conclavebridge';
/** Go initializes independent packages in alphabetical order, and this one must be first. */
const ENVIRONMENT = '0conclave';
const MAIN = 'conclavemain';
const PERSISTER_METHOD = /^func \((\w+) \*Persister\) \w+\((?:[^{]|(?<=interface|struct)\{\})*\{/gm;

interface PreparedBuild {
  /** The `go` command with its overlay. */
  readonly go: GoTool;
  readonly mainFile: string;
  /** The import path of `shims/conclave`. */
  readonly bridge: string;
}

/** The output of `pause-sites` for one file. Offsets count bytes. */
interface FileSites {
  readonly packageEnd: number;
  readonly sites: readonly Readonly<{ offset: number; text: string; ordinal: number }>[];
}

export async function prepareBuild(
  folder: CourseFolder,
  signal: AbortSignal,
): Promise<PreparedBuild> {
  const solution = textOf(folder.solution);
  // The start of the import paths of the course's packages, such as `6.5840/` or `../`.
  const prefix = /"([^"\s]*\/|)labrpc"/.exec(solution)?.[1];
  if (prefix === undefined) throw cannotRun(folder, "it does not import the course's labrpc");
  const go = toolFor(folder.path, prefix, signal);
  await go.prepare();
  const hasTester1 = solution.includes(`"${prefix}tester1"`);
  const needed = hasTester1 ? ['labrpc', 'tester1'] : ['labrpc'];
  const [own, labrpc, tester1] = await go.find('.', ...needed.map((it) => prefix + it));
  if (!labrpc?.folder) {
    const advice = "Keep the course's go.mod and its other folders next to your Raft's";
    throw cannotRun(folder, `Go does not find the package ${prefix}labrpc. ${advice}`);
  }
  const raft = prefix.startsWith('.') ? prefix + basename(folder.path) : own?.importPath;
  const imports: Record<string, string | undefined> = {
    conclave: prefix + BRIDGE,
    environment: prefix + ENVIRONMENT,
    raft,
    raftapi: solution.includes(`"${prefix}raftapi"`) ? undefined : raft,
    tester1: hasTester1 ? undefined : raft,
  };
  const shim = (file: string): string => {
    const text = readFileSync(join(LABS, file), 'utf8');
    return text.replace(/"course\/(\w+)"/g, (_, name) => `"${imports[name] ?? prefix + name}"`);
  };
  const { overlay } = go;
  const replaced = [labrpc.folder, tester1?.folder ?? ''].flatMap(goFilesIn);
  for (const file of [...folder.testerFiles.keys(), ...replaced]) overlay.set(file, undefined);
  const root = dirname(labrpc.folder);
  const mainFile = join(root, MAIN, 'main.go');
  overlay.set(mainFile, shim('go-raft/shims/main/main.go'));
  for (const name of ['conclave.go', 'pause.go'])
    overlay.set(join(root, BRIDGE, name), shim(`go/shims/conclave/${name}`));
  overlay.set(join(root, ENVIRONMENT, 'read.go'), shim('go/shims/environment/environment.go'));
  for (const name of ['labrpc.go', 'codec.go'])
    overlay.set(join(labrpc.folder, name), shim(`go/shims/labrpc/${name}`));
  if (tester1?.folder)
    overlay.set(join(tester1.folder, 'annotations.go'), shim('go/shims/tester1/annotations.go'));
  connectPersister(go, folder, tester1?.folder || folder.path, shim('go/shims/tester1/disk.go'));
  return { go, mainFile, bridge: prefix + BRIDGE };
}

/** Overlays the files with copies that call `conclave.Pause`. Every line keeps its number. */
export async function addPauses(
  { go, mainFile, bridge }: PreparedBuild,
  files: readonly string[],
): Promise<void> {
  const root = join(mainFile, '../..');
  const found = await go.runNatively(join(LABS, 'go/pause-sites/main.go'), files);
  for (const [file, { packageEnd, sites }] of Object.entries<FileSites>(JSON.parse(found))) {
    // A library in GOPATH cannot have a relative import.
    if (bridge.startsWith('.') && relative(root, file).startsWith('..')) continue;
    const fromFile = relative(dirname(file), join(root, BRIDGE)).replaceAll(sep, '/');
    const path = bridge.startsWith('.') ? fromFile : bridge;
    const bytes = readFileSync(file);
    let copy = `${bytes.subarray(0, packageEnd)}; import ${BRIDGE} "${path}"`;
    let copied = packageEnd;
    for (const { offset, text, ordinal } of sites.toSorted((a, b) => a.offset - b.offset)) {
      const call = `${BRIDGE}.Pause(${JSON.stringify(text)}, ${ordinal})`;
      copy += `${bytes.subarray(copied, offset)};${call};`;
      copied = offset;
    }
    go.overlay.set(file, copy + bytes.subarray(copied));
  }
}

/** Until 2020 the course had no module, and its imports were relative to the folder or GOPATH. */
function toolFor(path: string, prefix: string, signal: AbortSignal): GoTool {
  const withoutModules = { GO111MODULE: 'off' };
  if (prefix.startsWith('.')) return new GoTool(path, withoutModules, signal);
  if (prefix === '')
    return new GoTool(path, { ...withoutModules, GOPATH: resolve(path, '../..') }, signal);
  if (isInModule(path)) return new GoTool(path, { GO111MODULE: 'on' }, signal);
  const go = new GoTool(path, { GO111MODULE: 'on' }, signal);
  go.overlay.set(resolve(path, '../go.mod'), `module ${prefix.slice(0, -1)}\n\ngo 1.15\n`);
  return go;
}

function isInModule(path: string): boolean {
  return existsSync(join(path, 'go.mod')) || (dirname(path) !== path && isInModule(dirname(path)));
}

/** See `shims/tester1/disk.go`. Every line keeps its number. */
function connectPersister(go: GoTool, folder: CourseFolder, path: string, disk: string): void {
  const file = goFilesIn(path).find((it) => /^type Persister struct/m.test(readCode(it)));
  if (file === undefined) throw cannotRun(folder, `${path} lacks the course's persister.go`);
  const text = readFileSync(file, 'utf8');
  const [, added] =
    /\b(?!(?:raftstate|snapshot)\b)(\w+)(?: =|:) +(?:\w+\()?\w+\.\1\b[^(]/.exec(readCode(file)) ??
    [];
  if (added !== undefined) {
    const reason = `its Persister saves the field ${added}, which the course's lacks`;
    throw cannotRun(folder, `${reason}. Save it with the Raft state or the snapshot`);
  }
  const [packageClause = ''] = /^package \w+/m.exec(readCode(file)) ?? [];
  go.overlay.set(file, text.replace(PERSISTER_METHOD, '$& defer $1.conclaveSync();'));
  go.overlay.set(join(path, 'conclave_disk.go'), disk.replace(/^package tester/m, packageClause));
}
