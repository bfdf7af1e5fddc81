/** `FUNCTION`: loads, lists and deletes libraries. `FCALL` is in `evaluate.ts`. */
import { bytesOf, stringOf } from '../../../../../actors/codec/byte-strings.js';
import type { Call } from '../call.js';
import { commandOf, refusalOfWords } from '../commands.js';
import { NOT_BUSY, NOT_OF_KEYS } from '../errors.js';
import { matches } from '../glob.js';
import { dumpOfLibraries, librariesIn } from '../keys/dump-format.js';
import type { ErrorReply, Reply } from '../reply.js';
import type { Argv } from '../request.js';
import type { Library } from './engine.js';
import { LIBRARIES_TOO_LONG, LIBRARY_BYTES_MAX, Libraries } from './libraries.js';

type Compile = (source: Uint8Array) => Library | ErrorReply;
type Subcommand = (call: Call, libraries: Libraries, compile: Compile) => Reply;

const ENGINE = 'LUA';
const POLICIES = ['append', 'replace', 'flush'] as const;

const refusal = (words: string): ErrorReply => ({ error: `ERR ${words}` });

function quoted(word: Uint8Array): string {
  return stringOf(word.subarray(0, 128)).replaceAll(/[\r\n]/g, ' ');
}

function tooManyWords(call: Call): ErrorReply {
  const what = `wrong number of arguments for '${quoted(call.word(1))}'`;
  return refusal(`unknown subcommand or ${what}. Try FUNCTION HELP.`);
}

function mapOf(fields: Readonly<Record<string, Reply>>): Reply {
  return { map: Object.entries(fields).map(([name, value]) => [bytesOf(name), value]) };
}

const load: Subcommand = (call, libraries, compile) => {
  const last = call.argv.length - 1;
  for (let at = 2; at < last; at++) {
    if (call.option(at) === 'replace') continue;
    return refusal(`Unknown option given: ${quoted(call.word(at))}`);
  }
  const library = compile(call.word(last));
  if ('error' in library) return library;
  return libraries.add([library], last > 2 ? 'replace' : 'append') ?? bytesOf(library.name);
};

const restore: Subcommand = (call, libraries, compile) => {
  if (call.argv.length > 4) return tooManyWords(call);
  const policy = call.argv.length === 3 ? 'append' : POLICIES.find((it) => it === call.option(3));
  if (policy === undefined) {
    return refusal('Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
  }
  const sources = librariesIn(call.word(2), LIBRARY_BYTES_MAX);
  if (sources === 'tooLong') return LIBRARIES_TOO_LONG;
  if (sources === 'damaged') return refusal('DUMP payload version or checksum are wrong');
  if (sources === 'bad') return refusal('given type is not a function');
  const compiled: Library[] = [];
  for (const source of sources) {
    const library = compile(source);
    if ('error' in library) return library;
    compiled.push(library);
  }
  const refused = libraries.add(compiled, policy);
  // In this error, Redis does not quote the library name.
  return refused === undefined ? 'OK' : { error: refused.error.replaceAll("'", '') };
};

const flush: Subcommand = (call, libraries) => {
  if (call.argv.length > 3) return tooManyWords(call);
  if (call.argv.length === 3 && !['sync', 'async'].includes(call.option(2))) {
    return refusal('FUNCTION FLUSH only supports SYNC|ASYNC option');
  }
  return libraries.add([], 'flush') ?? 'OK';
};

const list: Subcommand = (call, libraries) => {
  let hasCode = false;
  let pattern: Uint8Array | undefined;
  for (let at = 2; at < call.argv.length; at++) {
    if (call.option(at) === 'withcode' && !hasCode) hasCode = true;
    else if (call.option(at) === 'libraryname' && pattern === undefined) {
      pattern = call.argv[++at];
      if (pattern === undefined) return refusal('library name argument was not given');
    } else return refusal(`Unknown argument ${quoted(call.word(at))}`);
  }
  const wanted = bytesOf(pattern === undefined ? '*' : stringOf(pattern).toLowerCase());
  const all = libraries.functions();
  return libraries.sources().flatMap(([library, source]) => {
    if (!matches(wanted, bytesOf(library.toLowerCase()))) return [];
    const functions = all
      .filter(([of]) => of === library)
      .map(([, name, description, set]) =>
        mapOf({ name: bytesOf(name), description, flags: { set } }),
      );
    const fields = { library_name: bytesOf(library), engine: bytesOf(ENGINE), functions };
    return [mapOf(hasCode ? { ...fields, library_code: source } : fields)];
  });
};

const stats: Subcommand = (_, libraries) => {
  const counts = mapOf({
    libraries_count: libraries.sources().length,
    functions_count: libraries.functions().length,
  });
  return mapOf({ running_script: null, engines: mapOf({ [ENGINE]: counts }) });
};

const remove: Subcommand = (call, libraries) => {
  return libraries.delete(stringOf(call.word(2))) ? 'OK' : refusal('Library not found');
};

const dump: Subcommand = (_, libraries) => {
  return dumpOfLibraries(libraries.sources().map(([, source]) => source));
};

type Effect = 'reads' | 'adds' | 'deletes';

const SUBCOMMANDS = new Map<string, readonly [Effect, Subcommand]>([
  ['load', ['adds', load]],
  ['restore', ['adds', restore]],
  ['delete', ['deletes', remove]],
  ['flush', ['deletes', flush]],
  ['list', ['reads', list]],
  ['dump', ['reads', dump]],
  ['stats', ['reads', stats]],
  ['kill', ['reads', () => NOT_BUSY]],
]);

/** Classifies a `FUNCTION` subcommand that replicas execute. Returns undefined for others. */
export function effectOnLibraries(argv: Argv, spec = commandOf(argv)): Effect | undefined {
  if (spec?.name !== 'function' || argv[1] === undefined) return undefined;
  return SUBCOMMANDS.get(quoted(argv[1]).toLowerCase())?.[0];
}

export function executeFunctionCommand(call: Call, compile: Compile): Reply {
  const [, execute] = SUBCOMMANDS.get(call.option(1)) ?? [];
  if (execute === undefined) return NOT_OF_KEYS;
  return refusalOfWords(call.argv) ?? execute(call, new Libraries(call.databases), compile);
}
