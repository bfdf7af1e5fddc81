/** Builds a student's Raft, and explains why it does not build. */
import { basename, dirname, relative, resolve } from 'node:path';
import { ConclaveError } from '../../../../runtime/support/errors.js';
import type { GoRaftCode } from '../../../labs/go-raft/go-code.js';
import { type CourseFolder, cannotRun, goFilesIn, readCourseFolder } from './course-folder.js';
import { GoFailure } from './go-tool.js';
import { addPauses, prepareBuild } from './overlay.js';

/** Matches the folder of a package that the student has not written. */
const THIRD_PARTY = /@v\d|[\\/]vendor[\\/]/;
/** Matches the file at the start of a compile error. */
const GO_FILE = /^\S.*?\.go(?=:\d)/;
const ERRORS_SHOWN = 12;

/** Rejects with an `INPUT` error. It calls `onSource` with each folder, before it compiles it. */
export async function buildGoRaft(
  operand: string,
  signal: AbortSignal,
  onSource: (folder: string) => void = () => {},
): Promise<GoRaftCode> {
  const folder = readCourseFolder(operand);
  try {
    const prepared = await prepareBuild(folder, signal);
    const { go, mainFile } = prepared;
    const runtime = await go.runtime();
    const folders = (await go.sourceFolders(mainFile)).filter((it) => {
      return !THIRD_PARTY.test(relative(folder.path, it));
    });
    for (const it of folders) onSource(it);
    const sources = folders
      .filter((it) => basename(it) !== 'labgob')
      .flatMap(goFilesIn)
      .filter((it) => !it.endsWith('_test.go') && !go.overlay.has(it));
    await addPauses(prepared, sources);
    const module = await go.build(mainFile).catch(async (error: unknown) => {
      if (!(error instanceof GoFailure)) throw error;
      // The pauses shift the columns, so the errors must come from the student's own text.
      for (const file of sources) go.overlay.delete(file);
      await go.build(mainFile);
      const reason = "it compiles, but not with the search's pauses. Please report this bug";
      throw cannotRun(folder, `${reason} of Conclave:\n${error.message}`);
    });
    const wasm = module.toString('base64');
    const files = sources.map((it) => `${basename(dirname(it))}/${basename(it)}`);
    const program = { wasm, runtime, environment: {}, files };
    return { program, tester: folder.tester };
  } catch (error) {
    throw error instanceof GoFailure ? explained(error, folder) : error;
  }
}

/** Distinguishes the student's own compile errors from those that only this build has. */
function explained({ message }: GoFailure, folder: CourseFolder): ConclaveError {
  const lines = message.split(/\r?\n/).filter((it) => it !== '' && !it.startsWith('#'));
  const fromHere = (file: string): string => relative('', resolve(folder.path, file));
  const errors = lines
    .slice(0, ERRORS_SHOWN)
    .map((it) => `\n  ${it.replace(GO_FILE, fromHere)}`)
    .join('');
  const isOld = /requires [Gg]o|invalid go version|is not in (GOROOT|std)/.test(message);
  const advice = isOld ? '\nYour Go may be too old. Get a newer one from https://go.dev/dl/' : '';
  const reason = limitIn(lines, folder) ?? toolchainProblem(lines, folder);
  if (reason !== undefined) return cannotRun(folder, `${reason}.${errors}${advice}`);
  return new ConclaveError('INPUT', `${folder.operand} does not compile:${errors}${advice}`);
}

/** Returns undefined if an error is about the code in the course's folders. */
function toolchainProblem(errors: readonly string[], { path }: CourseFolder): string | undefined {
  if (errors.some((it) => /is not in (GOROOT|std)/.test(it)))
    return 'your Go lacks a package that it imports. Check the name of that package';
  const isInCode = errors.some((error) => {
    const [file] = GO_FILE.exec(error) ?? [];
    if (file === undefined) return /import cycle|found packages/.test(error);
    return resolve(path, file).startsWith(dirname(path)) && !/: (Get|reading) "?http/.test(error);
  });
  return isInCode ? undefined : 'the Go toolchain has failed. Check `go env` and your go.mod';
}

function limitIn(errors: readonly string[], { testerFiles }: CourseFolder): string | undefined {
  const text = errors.join('\n');
  for (const [, plain, method] of text.matchAll(/undefined: (\w+)$|\.(\w+) undefined/gm)) {
    const name = plain ?? method;
    const declaration = new RegExp(
      `^(func (\\(.*?\\) )?|const |var |type )${name}\\b|^\\t${name} += `,
      'm',
    );
    const [file] = [...testerFiles].find(([, code]) => declaration.test(code)) ?? [];
    if (file === undefined) continue;
    return (
      `it uses ${name} from ${basename(file)}. That file belongs to the course's tester, which ` +
      'Conclave replaces. Move what you need into a file of your own'
    );
  }
  if (/undefined: (labrpc|tester)\.|labrpc"?\.ClientEnd has no/.test(text)) {
    return (
      'it uses a part of labrpc or tester1 that Conclave replaces. ' +
      'Use only Call, the Persister and the annotations'
    );
  }
  if (/undefined: (syscall|unix)\.|build constraints exclude/.test(text))
    return 'it uses something that Go lacks in WebAssembly, such as signals or cgo';
  if (!errors.every((it) => /conclave(main|_disk)|^\s/.test(it))) return undefined;
  return "Make, GetState, Start, ApplyMsg and the Persister's fields must be those of the course";
}
