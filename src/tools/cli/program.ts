/**
 * Parses the command line into a `Request`, without running anything. We use commander because it
 * handles POSIX and GNU syntax, generates the help and suggests corrections. (`util.parseArgs` has
 * neither help nor subcommands.)
 */

import { Command, CommanderError, Option } from 'commander';
import { type ConclaveError, usage } from '../../runtime/support/errors.js';
import type { CommandSpec } from './command.js';
import { hanging } from './hanging.js';
import { longFlag } from './options.js';
import type { OutputSettings } from './output.js';
import {
  firstScreen,
  fullHelp,
  HELP_OPTION,
  type HelpStyle,
  SHARED_OPTIONS,
  VERSION_OPTION,
} from './overview.js';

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

export interface ProgramOptions extends HelpStyle {
  readonly specs: readonly CommandSpec[];
  readonly version: string;
}

const NOTE_COLUMNS = 80;

/** Parses `words`. Throws a `USAGE` error that explains the mistake and how to fix it. */
export function parseCommandLine(words: readonly string[], options: ProgramOptions): Request {
  const { specs } = options;
  let request: Request | undefined;
  let text = '';
  const program = baseProgram(options, (more) => {
    text += more;
  });
  program.helpInformation = () =>
    words.includes('--all') ? fullHelp(options, specs) : firstScreen(options);
  for (const spec of specs) {
    const command = addCommand(program, spec);
    command.action(() => {
      request = requestOf(spec, command);
    });
  }
  addHelpCommand(program);
  const name = words.find((word) => !word.startsWith('-'));
  const spec = specs.find((it) => it.name === name);
  // Drop the arguments of an unknown command. Otherwise commander would print the general help for
  // `unknown --help` and exit with 0.
  const isUnknown = name !== undefined && name !== 'help' && spec === undefined;
  const kept = isUnknown ? [name] : words;
  try {
    program.parse(kept.length === 0 ? ['--help'] : kept, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode !== 0) throw usageErrorOf(error, specs, spec);
  }
  return request ?? { kind: 'text', text: text.trimEnd() };
}

/** Whether errors should be printed as JSON. Works even if the command line does not parse. */
export function asksForJson(words: readonly string[]): boolean {
  const end = words.indexOf('--');
  return (end < 0 ? words : words.slice(0, end)).includes('--json');
}

function baseProgram(options: ProgramOptions, write: (text: string) => void): Command {
  const program = new Command('conclave')
    .version(options.version, ...VERSION_OPTION)
    .helpOption(...HELP_OPTION)
    .helpCommand(false)
    .enablePositionalOptions()
    .exitOverride()
    .configureOutput({
      writeOut: write,
      writeErr: () => {},
      getOutHelpWidth: () => options.columns,
      getOutHasColors: () => options.colours.isEnabled,
    })
    .configureHelp({ styleTitle: (title) => options.colours.bold(title) });
  for (const [flags, text] of SHARED_OPTIONS) program.option(flags, text);
  return program;
}

function addHelpCommand(program: Command): void {
  program
    .command('help')
    .description('print the help of a command')
    .argument('[command]', 'the command (default: list the main commands)')
    .option('--all', 'describe all commands and the shared options (default: off)')
    .action((name: string | undefined) => {
      if (name === undefined) program.help();
      const command = program.commands.find((candidate) => candidate.name() === name);
      if (command === undefined) program.parse([String(name)], { from: 'user' });
      command?.help();
    });
}

function addCommand(program: Command, spec: CommandSpec): Command {
  const command = program
    .command(spec.name)
    .description([sentence(spec.summary), spec.first ?? []].flat().join(' '))
    .usage(spec.usage);
  for (const [form, text] of Object.entries(spec.operands)) command.argument(form, text);
  for (const { flags, text, shown, parse, isRepeatable } of Object.values(spec.options)) {
    const [flag = '', opposite] = flags;
    const option = new Option(flag, `${text} (default: ${shown})`);
    if (parse !== undefined) {
      option.argParser((value, previous) => {
        if (previous === undefined || isRepeatable || !spec.refusesRepeats) {
          return parse(value, previous);
        }
        throw usage(
          `${longFlag(flag)} is given more than once, but takes one value; keep only one`,
        );
      });
    }
    command.addOption(option);
    if (opposite !== undefined) command.option(opposite, `the opposite of ${flag}`);
  }
  for (const [flags, text] of SHARED_OPTIONS) command.option(flags, text);
  return command.addHelpText('after', afterHelp(spec));
}

function requestOf(spec: CommandSpec, command: Command): Request {
  const values: Record<string, unknown> = {};
  const given = new Set<string>();
  for (const [key, { flags, initial }] of Object.entries(spec.options)) {
    const attribute = new Option(flags[0] ?? '').attributeName();
    values[key] = command.getOptionValue(attribute) ?? initial;
    if (command.getOptionValueSource(attribute) === 'cli') given.add(key);
  }
  const settings = settingsOf(command);
  return { kind: 'run', spec, operands: command.args, values, given, settings };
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
  specs: readonly CommandSpec[],
  spec: CommandSpec | undefined,
): ConclaveError {
  const [first = '', ...rest] = error.message.replace(/^error: /, '').split('\n');
  const [, guesses = relatedFlags(first, spec) ?? abbreviatedCommand(first, specs)] =
    /\(Did you mean (?:one of )?(.*)\?\)/.exec(rest.join(' ')) ?? [];
  const wrong = error.code === 'commander.help' ? 'no command was given' : first;
  const parts = [wrong.replace(/\. Expected (\d+) arguments? but got (\d+): .*$/, ' ($2, not $1)')];
  if (guesses !== undefined) parts.push(`did you mean '${guesses.replaceAll(', ', "' or '")}'?`);
  else if (spec !== undefined) parts.push(`usage: conclave ${spec.name} ${spec.usage}`);
  else parts.push(`the commands are ${specs.map(({ name }) => name).join(', ')}`);
  const help =
    spec === undefined
      ? "'conclave help --all' says what each command does"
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

/** Returns the command whose name abbreviates an unknown one, such as `bench` for `benchmark`. */
function abbreviatedCommand(message: string, specs: readonly CommandSpec[]): string | undefined {
  const [, unknown = ''] = /^unknown command '([^']+)/.exec(message) ?? [];
  return specs.find(({ name }) => unknown.replace(/^vis/, 'viz').startsWith(name))?.name;
}
