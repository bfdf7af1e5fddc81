/**
 * Lists the names that users' programs and scripts can depend on, so that a test finds a removal.
 * Changes to their types show in `lint/conclave.api.md`.
 */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import ts from 'typescript';
import { COMMANDS } from '../../src/tools/cli/commands.js';
import { ROOT } from '../installation/forms.js';
import { helpOf } from '../tools/cli/in-process.js';

/** The members of each export, such as `conclave/kv Clerk`, and the flags of each command. */
export type Api = Map<string, readonly string[]>;

export function currentApi(): Api {
  const api = libraryApi();
  for (const { name } of COMMANDS) {
    const help = helpOf(name);
    api.set(`command ${name}`, help.match(/(?<=^ {2}(-\w, )?)--[\w-]+/gm) ?? []);
  }
  return api;
}

export function formatApi(api: Api): string {
  const lines = [...api].map(([name, members]) => [`${name}:`, ...new Set(members.toSorted())]);
  return lines
    .map((words) => `${words.join(' ')}\n`)
    .sort()
    .join('');
}

/** Returns the names in an earlier result of `formatApi` that `api` lacks. */
export function missingFrom(api: Api, recorded: string): string[] {
  return [...recorded.matchAll(/^(.+?):(.*)$/gm)].flatMap(([, name = '', members = '']) => {
    const current = api.get(name);
    if (current === undefined) return [name];
    const missing = (members.match(/\S+/g) ?? []).filter((it) => !current.includes(it));
    return missing.map((member) => `${name}: ${member}`);
  });
}

function libraryApi(): Api {
  const { exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const entries = new Map<string, string>();
  for (const [subpath, { types }] of Object.entries<{ types?: string }>(exports)) {
    if (types !== undefined) entries.set(posix.join('conclave', subpath), join(ROOT, types));
  }
  const program = ts.createProgram([...entries.values()], { module: ts.ModuleKind.NodeNext });
  const checker = program.getTypeChecker();
  const api: Api = new Map();
  for (const [entry, path] of entries) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(path) as ts.SourceFile);
    for (const it of checker.getExportsOfModule(module as ts.Symbol)) {
      const symbol = it.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(it) : it;
      const types = [checker.getTypeOfSymbol(symbol), checker.getDeclaredTypeOfSymbol(symbol)];
      api.set(`${entry} ${it.name}`, types.flatMap(membersOf));
    }
  }
  return api;
}

/** Returns the properties that this package declares, and the strings of a union. */
function membersOf(type: ts.Type): string[] {
  if (type.isUnion()) {
    return type.types.flatMap((it) => (it.isStringLiteral() ? encodeURI(it.value) : membersOf(it)));
  }
  const isOurs = (it: ts.Declaration) => !it.getSourceFile().fileName.includes('/node_modules/');
  return type
    .getProperties()
    .filter(({ name, declarations }) => /^[\w-]+$/.test(name) && declarations?.some(isOurs))
    .map(({ name }) => name);
}
