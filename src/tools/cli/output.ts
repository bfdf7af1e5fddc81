/**
 * The output of a command. Results go to standard output, as text or, with `--json`, as exactly one
 * JSON document. Logs, progress and errors go to standard error. Control characters in messages are
 * escaped here, so callers pass plain text without colours.
 */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { setTimeout } from '../../runtime/support/timers.js';
import { type Colours, coloursFor } from './colours.js';
import { escapeMessage } from './control-characters.js';
import { describeFailure, stackOf } from './failures.js';
import { isOpenAs } from './named-files.js';
import { pasteable } from './pasteable.js';
import { Progress } from './progress.js';

/** A command that stops within this time does not offer a second interrupt. */
const SLOW_STOP_MS = 1_000;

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
  /** Set by a command that reports a stream of documents. Each then takes one line, errors too. */
  isJsonLines = false;
  readonly #streams: Streams;
  readonly #errorColours: Colours;
  #progress: Progress | undefined;
  #redirection: LogRedirection | undefined;
  /** Whether `reportItem` has started the `--json` document, and its list is still open. */
  #isListOpen = false;
  /** The streams that carry an output file, and must carry no messages. */
  readonly #reserved = new Set<NodeJS.WriteStream>();

  constructor(streams: Streams, settings: OutputSettings) {
    this.#streams = streams;
    this.settings = settings;
    const { stdout, stderr, env } = streams;
    const isPlain = settings.plain;
    this.colours = coloursFor({ isTerminal: stdout.isTTY === true, env, isPlain });
    this.#errorColours = coloursFor({ isTerminal: stderr.isTTY === true, env, isPlain });
  }

  get isTerminal(): boolean {
    return this.#streams.stdout.isTTY === true;
  }

  /** The width of standard output, or 100 if it is not a terminal. */
  get columns(): number {
    return this.terminalColumns ?? 100;
  }

  /** Undefined for a file or a pipe, where a table's row stays on one line for scripts. */
  get terminalColumns(): number | undefined {
    return this.#streams.stdout.columns || undefined;
  }

  /**
   * Call this with each output file before printing anything. If the file is standard output or
   * standard error, as /dev/stdout is, it returns that stream, and messages use the other stream
   * from then on. Throws `USAGE` if `--json` needs the stream too.
   */
  reserve(file: string | undefined): NodeJS.WriteStream | undefined {
    if (file === undefined) return undefined;
    const { stdout, stderr } = this.#streams;
    const streams = [stdout, stderr].filter((it) => 'fd' in it && isOpenAs(file, it.fd as number));
    if (this.settings.json && streams.includes(stdout)) {
      throw usage(
        `'${file}' is standard output, which --json needs: give a file, or leave --json out`,
      );
    }
    for (const stream of streams) if (stream.isTTY !== true) this.#reserved.add(stream);
    return streams[0];
  }

  /** Writes an output file, or throws `OUTPUT`. `what` names the file in that error. */
  writeFile(what: string, file: string, contents: string | Uint8Array): void {
    const stream = this.reserve(file);
    try {
      if (stream === undefined) writeFileSync(file, contents);
      else stream.write(contents);
    } catch (cause) {
      const message = `cannot write the ${what} '${file}': ${messageOf(cause)}`;
      throw new ConclaveError('OUTPUT', `${message}; choose another file`, { cause });
    }
  }

  /** Spells the `conclave` commands in a text for the user's shell. Do not pass the user's data. */
  pasteable(text: string): string {
    return pasteable(text, this.#streams.env);
  }

  /** Prints a result as text. Does nothing with `--json`. */
  print(text: string): void {
    if (!this.settings.json) this.write(`${text}\n`);
  }

  /** Prints commentary. Does nothing with `--quiet` or `--json`. */
  narrate(text: string): void {
    if (!this.settings.quiet) this.print(text);
  }

  /** Prints the `--json` document. Does nothing without `--json`. See also `isJsonLines`. */
  report(document: unknown): void {
    if (!this.settings.json) return;
    const text = JSON.stringify(document, null, this.isJsonLines ? 0 : 2);
    // An interrupted list stays unterminated, so that no JSON parser takes it for the whole list.
    if (!this.#isListOpen) this.write(`${text}\n`);
    this.#isListOpen = false;
  }

  /** Streams one item of the document `{ [name]: [...items] }`, for a list of any length. */
  reportItem(name: string, item: unknown): void {
    const before = this.#isListOpen ? ',' : `{\n  "${name}": [`;
    this.#isListOpen = true;
    this.write(before + `\n${JSON.stringify(item, null, 2)}`.replaceAll('\n', '\n    '));
  }

  /** Ends the document of `reportItem`, or prints it with an empty list. */
  endList(name: string): void {
    if (this.#isListOpen) this.write('\n  ]\n}\n');
    else this.report({ [name]: [] });
    this.#isListOpen = false;
  }

  /** Applies backpressure: waits while the reader of standard output is behind. */
  async drain(signal: AbortSignal): Promise<void> {
    const { stdout } = this.#streams;
    if (stdout.writableNeedDrain) await once(stdout, 'drain', { signal });
  }

  /** Writes preformatted text, JSON or bytes to standard output unchanged. */
  write(text: string | Uint8Array): void {
    const { stdout, stderr } = this.#streams;
    this.#send(this.#reserved.has(stdout) ? stderr : stdout, text);
  }

  /** Logs a line to standard error, unless `--quiet` is set. */
  note(text: string): void {
    if (this.#redirection) this.#redirection.message('info', text);
    else if (!this.settings.quiet) this.log(this.#message(text));
  }

  /** Reports the first signal, which starts a clean shutdown. Only a log reports it at once. */
  interrupted(): void {
    const text = 'stopping; interrupt again to exit immediately';
    // Overwrite the `^C` that the terminal has echoed.
    if (this.#streams.stderr.isTTY && !this.settings.quiet) this.#streams.stderr.write('\r');
    if (this.#redirection) this.#redirection.interrupted(text);
    else setTimeout(() => this.note(text), SLOW_STOP_MS).unref();
  }

  /** Logs a line to standard error if `--verbose` is set. */
  detail(text: string): void {
    if (this.#redirection) this.#redirection.message('debug', text);
    else if (this.settings.verbose) this.log(this.#errorColours.dim(escapeMessage(text)));
  }

  warn(text: string): void {
    if (this.#redirection) this.#redirection.message('warn', text);
    else this.log(`${this.#errorColours.yellow('warning:')} ${this.#message(text)}`);
  }

  /** Whether the command is a server, whose output is only a log. */
  get isLog(): boolean {
    return this.#redirection !== undefined;
  }

  redirect(redirection: LogRedirection): void {
    this.#redirection = redirection;
  }

  /** Writes a formatted and escaped line to standard error, whatever the settings. */
  log(line: string): void {
    const { stdout, stderr } = this.#streams;
    this.#send(this.#reserved.has(stderr) && !this.settings.json ? stdout : stderr, `${line}\n`);
  }

  /** Prints an error, with its stack trace if `--verbose` is set. */
  fail(error: unknown): void {
    // The output file of a failed command is of no use, so the error may follow it.
    this.#reserved.delete(this.#streams.stderr);
    const failure = describeFailure(error);
    if (this.#redirection?.failure(error) !== true) {
      this.log(`${this.#errorColours.red('error:')} ${this.#message(failure.message)}`);
      if (this.settings.verbose) this.log(this.#errorColours.dim(escapeMessage(stackOf(error))));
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

  #message(text: string): string {
    return escapeMessage(this.pasteable(text));
  }

  #send(stream: NodeJS.WriteStream, text: string | Uint8Array): void {
    if (this.#reserved.has(stream)) return;
    if (this.#progress === undefined) stream.write(text);
    else this.#progress.aside(() => stream.write(text));
  }
}

function isTrue(value: string | undefined): boolean {
  return value !== undefined && value !== '' && value !== '0' && value !== 'false';
}
