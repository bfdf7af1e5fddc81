/** Helpers that read the arguments of a command and build its reply. */
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import type { CommandSpec } from '../store/commands.js';
import type { ErrorReply, Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';

const encoder = new TextEncoder();

/** Encodes text as a bulk string, in UTF-8. */
export function bulk(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Builds a map reply whose keys are bulk strings, in the order of `fields`. */
export function mapOf(fields: Readonly<Record<string, Reply>>): Reply {
  return { map: Object.entries(fields).map(([name, value]) => [bulk(name), value]) };
}

/** Returns an argument as a string with one character per byte, or '' if it is missing. */
export function wordAt(argv: Argv, at: number): string {
  const word = argv[at];
  return word === undefined ? '' : stringOf(word);
}

export function refusal(words: string): ErrorReply {
  return { error: words };
}

/** Parses an argument as an integer of at most 15 digits. Returns undefined if it is not one. */
export function numberAt(argv: Argv, at: number): number | undefined {
  const word = wordAt(argv, at);
  return /^(0|-?[1-9][0-9]{0,14})$/.test(word) ? Number(word) : undefined;
}

/** Dispatches on the subcommand. Its name and arity were already checked against `COMMANDS`. */
export function bySubcommand<C extends { readonly argv: Argv }, R>(
  table: Readonly<Record<string, (call: C) => R>>,
): (call: C) => R {
  return (call) => (table[wordAt(call.argv, 1).toLowerCase()] as (call: C) => R)(call);
}

const HIDDEN = bulk('(redacted)');

export function withoutPassword({ name }: CommandSpec, argv: Argv): Argv {
  if (name !== 'auth' && name !== 'hello') return argv;
  const from =
    name === 'auth' ? 1 : argv.findIndex((_, at) => /^auth$/i.test(wordAt(argv, at))) + 1;
  return from === 0 ? argv : argv.map((word, at) => (at < from ? word : HIDDEN));
}
