/**
 * The definition of a CLI command: data for the parser and the help text, plus a `run` function.
 * The data is in `commands/`, and `commands.ts` joins it with the implementation.
 */

import { ConclaveError } from '../../runtime/support/errors.js';
import type { OptionTable, ValuesOf } from './options.js';
import type { Output } from './output.js';

/** 0: success. 1: the command failed or found a violation. 2: usage error. 3: verdict unknown. */
export type ExitCode = 0 | 1 | 2 | 3;

export interface Invocation<Values> {
  readonly operands: readonly string[];
  readonly values: Values;
  /** The keys of the options that the user passed explicitly. */
  readonly given: ReadonlySet<string>;
  readonly output: Output;
  /**
   * Aborted on SIGINT, SIGTERM and SIGHUP. The command must then stop cleanly and throw the
   * signal's reason, which is an `INTERRUPTED` error.
   */
  readonly signal: AbortSignal;
}

/** The data from which the parser and the help text of a command are built. */
export interface CommandHelp {
  readonly name: string;
  /** A one-line description of the command, without a full stop. */
  readonly summary: string;
  /** Important text that follows the summary at the top of the command's own help. */
  readonly first?: string;
  /** The operands as the usage line shows them. */
  readonly usage: string;
  /** The description of each operand, by its form: `<required>`, `[optional]`, `[many...]`. */
  readonly operands: Readonly<Record<string, string>>;
  readonly options: OptionTable;
  /**
   * Whether an option with one value may be given only once. Otherwise its last value counts, so
   * that a flag after `npm run SCRIPT --` overrides the script's own.
   */
  readonly refusesRepeats?: boolean;
  /** Paragraphs that the help prints below the options. */
  readonly notes: readonly string[];
  /** Example command lines, without the leading `conclave`, each with a description. */
  readonly examples: readonly { readonly line: string; readonly does: string }[];
}

export interface CommandSpec extends CommandHelp {
  run(invocation: Invocation<never>): Promise<ExitCode>;
}

/** Defines a command, inferring the type of `values` in `run` from the option table. */
export function defineCommand<const O extends OptionTable>(
  spec: Omit<CommandHelp, 'options'> & {
    readonly options: O;
    run(invocation: Invocation<ValuesOf<O>>): Promise<ExitCode>;
  },
): CommandSpec {
  return spec as unknown as CommandSpec;
}

export function exitCodeOf(error: unknown): ExitCode {
  return error instanceof ConclaveError && error.code === 'USAGE' ? 2 : 1;
}
