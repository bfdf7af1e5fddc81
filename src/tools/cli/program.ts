/**
 * Parses the command line into a `Request`, without running anything. We use commander 14 because
 * it handles POSIX and GNU syntax, generates the help and suggests corrections. (Version 15 needs a
 * newer Node.js, and `util.parseArgs` has neither help nor subcommands.)
 */

import { Command, CommanderError, Option } from 'commander';
import { type ConclaveError, usage } from '../../runtime/support/errors.js';
import type { Colours } from './colours.js';
import type { CommandSpec } from './command.js';
import { hanging } from './hanging.js';
import { longFlag, type OptionSpec, type OptionTable } from './options.js';
import type { OutputSettings } from './output.js';

/** A parsed command line. */
export type Request =
  | {
      readonly kind: 'run';
      readonly spec: CommandSpec;
      readonly operands: readonly string[];
      readonly values: Readonly<Record<string, unknown>>;
      /** The keys of the options that the user passed explicitly. */
      readonly given: ReadonlySet<string>;
      readonly settings: OutputSettings;
    }
  /** The help or the version, to be printed before exiting. */
  | { readonly kind: 'text'; readonly text: string };

export interface ProgramOptions {
  readonly specs: readonly CommandSpec[];
  readonly version: string;
  readonly colours: Colours;
  /** Width of the help, in columns. */
  readonly columns: number;
}

const SHARED_OPTIONS = [
  ['--json', 'print only one JSON document on standard output (default: off)'],
  ['--quiet', 'print only results and errors (default: off)'],
  ['--verbose', 'log more, and show stack traces for errors (default: off)'],
  ['--no-color', 'disable colours, like NO_COLOR (default: colours on a terminal)'],
] as const;

const NOTE_COLUMNS = 80;

/** Parses `words`. Throws a `USAGE` error that explains the mistake and how to fix it. */
export function parseCommandLine(words: readonly string[], options: ProgramOptions): Request {
  let request: Request | undefined;
  let text = '';
  const program = baseProgram(options, (more) => {
    text += more;
  });
  for (const spec of options.specs) {
    program.addCommand(
      commandOf(spec, program, (found) => {
        request = found;
      }),
    );
  }
  program.addCommand(helpCommand(program));
  try {
    program.parse(prepared(words, program), { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode !== 0)
      throw usageErrorOf(error, {
        specs: options.specs,
        spec: commandIn(words, options.specs),
      });
  }
  return request ?? { kind: 'text', text: text.trimEnd() };
}

/** Whether errors should be printed as JSON. Works even if the command line does not parse. */
export function asksForJson(words: readonly string[]): boolean {
  const end = words.indexOf('--');
  return (end < 0 ? words : words.slice(0, end)).includes('--json');
}

/**
 * Turns an empty command line into `--help`, and drops the arguments of an unknown command.
 * Otherwise commander would print the general help for `unknown --help` and exit with 0.
 */
function prepared(words: readonly string[], program: Command): string[] {
  if (words.length === 0) return ['--help'];
  const first = words.find((word) => !word.startsWith('-'));
  const isKnown = program.commands.some((command) => command.name() === first);
  return first === undefined || isKnown ? [...words] : [first];
}

function commandIn(words: readonly string[], specs: readonly CommandSpec[]) {
  const first = words.find((word) => !word.startsWith('-'));
  return specs.find((spec) => spec.name === first);
}

function baseProgram(options: ProgramOptions, write: (text: string) => void): Command {
  const program = new Command('conclave')
    .description(
      'Raft, a sharded key/value store and MapReduce, built from actors and statecharts.',
    )
    .usage('[command] [options]')
    .version(options.version, '-v, --version', 'print the version')
    .helpOption('-h, --help', 'print this help')
    .helpCommand(false)
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: write,
      writeErr: () => {},
      getOutHelpWidth: () => options.columns,
      getOutHasColors: () => options.colours.isColorSupported,
    })
    .configureHelp({
      styleTitle: (title) => options.colours.bold(title),
      subcommandTerm: (command) => command.name(),
    });
  addSharedOptions(program);
  return program.addHelpText(
    'after',
    "\n'conclave <command> --help' shows the options of a command.",
  );
}

function addSharedOptions(command: Command): void {
  for (const [flags, text] of SHARED_OPTIONS) {
    command.addOption(new Option(flags, text));
  }
}

function helpCommand(program: Command): Command {
  return program
    .createCommand('help')
    .copyInheritedSettings(program)
    .description('print the help of a command')
    .argument('[command]', 'the command (default: list all commands)')
    .action((name: string | undefined) => {
      if (name === undefined) program.help();
      const command = program.commands.find((candidate) => candidate.name() === name);
      if (command === undefined) program.parse([String(name)], { from: 'user' });
      command?.help();
    });
}

function commandOf(
  spec: CommandSpec,
  program: Command,
  found: (request: Request) => void,
): Command {
  const command = program
    .createCommand(spec.name)
    .copyInheritedSettings(program)
    .description([sentence(spec.summary), spec.first ?? []].flat().join(' '))
    .summary(spec.summary)
    .usage(spec.usage)
    .helpOption('-h, --help', 'print this help');
  for (const [form, text] of Object.entries(spec.operands)) command.argument(form, text);
  for (const option of optionsOf(spec.options)) command.addOption(option);
  addSharedOptions(command);
  command.addHelpText('after', afterHelp(spec));
  return command.action(() => {
    found({
      kind: 'run',
      spec,
      operands: command.args,
      values: valuesOf(spec.options, command),
      given: givenOf(spec.options, command),
      settings: settingsOf(command),
    });
  });
}

function* optionsOf(table: OptionTable): Generator<Option> {
  for (const spec of Object.values(table)) {
    for (const [i, flags] of spec.flags.entries()) {
      const shown = spec.shown === undefined ? '' : ` (default: ${spec.shown})`;
      const option = new Option(
        flags,
        i === 0 ? `${spec.text}${shown}` : `the opposite of ${spec.flags[0]}`,
      );
      const { parse } = spec;
      yield parse === undefined
        ? option
        : option.argParser((text, previous) => parse(text, previous));
    }
  }
}

function valuesOf(table: OptionTable, command: Command): Record<string, unknown> {
  const given = command.opts<Record<string, unknown>>();
  return Object.fromEntries(
    Object.entries(table).map(([key, spec]) => [key, given[attributeOf(spec)] ?? spec.initial]),
  );
}

function givenOf(table: OptionTable, command: Command): ReadonlySet<string> {
  const isGiven = ([, spec]: [string, OptionSpec<unknown>]): boolean => {
    return command.getOptionValueSource(attributeOf(spec)) === 'cli';
  };
  return new Set(
    Object.entries(table)
      .filter(isGiven)
      .map(([key]) => key),
  );
}

function attributeOf(spec: OptionSpec<unknown>): string {
  return new Option(spec.flags[0] ?? '').attributeName();
}

function settingsOf(command: Command): OutputSettings {
  const given = command.optsWithGlobals<Record<string, unknown>>();
  if (given['quiet'] === true && given['verbose'] === true) {
    throw usage('--quiet and --verbose cannot be combined; pass only one of them');
  }
  return {
    json: given['json'] === true,
    quiet: given['quiet'] === true,
    verbose: given['verbose'] === true,
    plain: command.opts()['color'] === false || given['color'] === false,
  };
}

function sentence(summary: string): string {
  return `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`;
}

function afterHelp(spec: CommandSpec): string {
  const notes = spec.notes
    .map((note) => `\n${isTable(note) ? note : hanging('', note, NOTE_COLUMNS)}`)
    .join('\n');
  const examples = spec.examples.map(({ line, does }) => `  # ${does}\n  conclave ${line}`);
  return `${notes}\n\nExamples:\n${examples.join('\n')}`;
}

/** A note with indented lines is a table, and is printed without wrapping. */
function isTable(note: string): boolean {
  return note.includes('\n  ');
}

// Turns commander's parse errors into `USAGE` errors. It keeps commander's message (`unknown option
// '--reduce'`) and suggestion, and adds a pointer to the right help.

function usageErrorOf(
  error: CommanderError,
  known: { readonly specs: readonly CommandSpec[]; readonly spec: CommandSpec | undefined },
): ConclaveError {
  const { spec } = known;
  const [first = '', ...rest] = error.message.replace(/^error: /, '').split('\n');
  const [, guesses = relatedFlags(first, spec)] =
    /\(Did you mean (?:one of )?(.*)\?\)/.exec(rest.join(' ')) ?? [];
  const wrong = error.code === 'commander.help' ? 'no command was given' : first;
  const parts = [wrong.replace(/\. Expected (\d+) arguments? but got (\d+)\.?$/, ' ($2, not $1)')];
  if (guesses !== undefined) parts.push(`did you mean ${quoted(guesses)}?`);
  else if (spec !== undefined) parts.push(`usage: conclave ${spec.name} ${spec.usage}`);
  else parts.push(`the commands are ${known.specs.map(({ name }) => name).join(', ')}`);
  const help =
    spec === undefined
      ? "'conclave --help' says what each command does"
      : `'conclave ${spec.name} --help' shows every option`;
  return usage(`${parts.join('; ')}\n${help}`);
}

/**
 * Returns the flags that are a part of an unknown option, such as `--loss` for `--packet-loss`.
 * Commander suggests only flags with a similar spelling.
 */
function relatedFlags(message: string, spec: CommandSpec | undefined): string | undefined {
  const [, unknown] = /^unknown option '--([^'=]+)/.exec(message) ?? [];
  if (unknown === undefined) return undefined;
  const flags = Object.values(spec?.options ?? {}).flatMap((it) => it.flags.map(longFlag));
  const related = flags.filter((flag) => `-${unknown}-`.includes(`-${flag.slice(2)}-`));
  return related.length === 0 ? undefined : related.join(', ');
}

function quoted(guesses: string): string {
  return guesses
    .split(', ')
    .map((guess) => `'${guess}'`)
    .join(' or ');
}
