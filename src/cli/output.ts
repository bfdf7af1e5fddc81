/**
 * The output of a command. Results go to standard output, as text or, with `--json`, as exactly one
 * JSON document. Logs, progress and errors go to standard error.
 */
import { type Colours, coloursFor } from './colours.js';
import { describeFailure, stackOf } from './failures.js';
import { Progress } from './progress.js';

/** The output options, which every command shares. */
export interface OutputSettings {
  readonly json: boolean;
  readonly quiet: boolean;
  readonly verbose: boolean;
  /** `--no-color` was given. */
  readonly plain: boolean;
}

export interface Streams {
  readonly stdout: NodeJS.WriteStream;
  readonly stderr: NodeJS.WriteStream;
  readonly env: NodeJS.ProcessEnv;
}

/** Takes over the messages that would go to standard error, to add timestamps and levels. */
export interface LogRedirection {
  message(level: 'debug' | 'info' | 'warn', text: string): void;
  /** Reports the first signal. */
  interrupted(text: string): void;
  /** Returns false if the failure should be printed as usual. */
  failure(error: unknown): boolean;
}

export class Output {
  readonly settings: OutputSettings;
  /** Colours for text on standard output. */
  readonly colours: Colours;
  readonly #streams: Streams;
  readonly #errorColours: Colours;
  #progress: Progress | undefined;
  #redirection: LogRedirection | undefined;

  constructor(streams: Streams, settings: OutputSettings) {
    this.#streams = streams;
    this.settings = settings;
    const { stdout, stderr, env } = streams;
    const isPlain = settings.plain;
    this.colours = coloursFor({ isTerminal: stdout.isTTY === true, env, isPlain });
    this.#errorColours = coloursFor({ isTerminal: stderr.isTTY === true, env, isPlain });
  }

  /** The width of standard output, or 100 if it is not a terminal. */
  get columns(): number {
    return this.#streams.stdout.columns || 100;
  }

  /** Prints a result as text. Does nothing with `--json`. */
  print(text: string): void {
    if (!this.settings.json) this.#write(`${text}\n`);
  }

  /** Prints commentary. Does nothing with `--quiet` or `--json`. */
  narrate(text: string): void {
    if (!this.settings.quiet) this.print(text);
  }

  /** Prints the `--json` document. Does nothing without `--json`. Call it at most once. */
  report(document: unknown): void {
    if (this.settings.json) this.#write(`${JSON.stringify(document, null, 2)}\n`);
  }

  /** Writes preformatted text or JSON to standard output unchanged. */
  write(text: string): void {
    this.#write(text);
  }

  /** Logs a line to standard error, unless `--quiet` is set. */
  note(text: string): void {
    if (this.#redirection) this.#redirection.message('info', text);
    else if (!this.settings.quiet) this.#log(text);
  }

  /** Reports the first signal, which starts a clean shutdown. */
  interrupted(): void {
    const text = 'stopping; interrupt again to exit immediately';
    // Overwrite the `^C` that the terminal has echoed.
    if (this.#streams.stderr.isTTY && !this.settings.quiet) this.#streams.stderr.write('\r');
    if (this.#redirection) this.#redirection.interrupted(text);
    else this.note(text);
  }

  /** Logs a line to standard error if `--verbose` is set. */
  detail(text: string): void {
    if (this.#redirection) this.#redirection.message('debug', text);
    else if (this.settings.verbose) this.#log(this.#errorColours.dim(text));
  }

  warn(text: string): void {
    if (this.#redirection) this.#redirection.message('warn', text);
    else this.#log(`${this.#errorColours.yellow('warning:')} ${text}`);
  }

  redirect(redirection: LogRedirection): void {
    this.#redirection = redirection;
  }

  /** Writes a formatted line to standard error, whatever the settings. */
  log(line: string): void {
    this.#log(line);
  }

  /** Prints an error, with its stack trace if `--verbose` is set. */
  fail(error: unknown): void {
    const failure = describeFailure(error);
    if (this.#redirection?.failure(error) !== true) {
      this.#log(`${this.#errorColours.red('error:')} ${failure.message}`);
      if (this.settings.verbose) this.#log(this.#errorColours.dim(stackOf(error)));
    }
    this.report({ error: failure });
  }

  /**
   * Returns the command's progress bar. The bar is drawn only if standard error is a terminal, and
   * not with `--quiet` or in CI.
   */
  progress(): Progress {
    const { stderr, env } = this.#streams;
    const isDrawn =
      stderr.isTTY === true && !this.settings.quiet && !isTrue(env['CI']) && env['TERM'] !== 'dumb';
    this.#progress ??= new Progress(isDrawn ? stderr : undefined, this.#errorColours);
    return this.#progress;
  }

  /** Erases the progress bar, so that the terminal is left on a clean line. */
  close(): void {
    this.#progress?.stop();
  }

  #write(text: string): void {
    if (this.#progress === undefined) this.#streams.stdout.write(text);
    else this.#progress.aside(() => this.#streams.stdout.write(text));
  }

  #log(text: string): void {
    if (this.#progress === undefined) this.#streams.stderr.write(`${text}\n`);
    else this.#progress.aside(() => this.#streams.stderr.write(`${text}\n`));
  }
}

function isTrue(value: string | undefined): boolean {
  return value !== undefined && value !== '' && value !== '0' && value !== 'false';
}
