/** Runs a command in the test process, which saves the start of Node.js and of the CLI. */
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { coloursFor } from '../../../src/tools/cli/colours.js';
import { exitCodeOf } from '../../../src/tools/cli/command.js';
import { COMMANDS } from '../../../src/tools/cli/commands.js';
import { Output } from '../../../src/tools/cli/output.js';
import { parseCommandLine } from '../../../src/tools/cli/program.js';
import type { Ended } from './child.js';

function parse(words: readonly string[]) {
  const colours = coloursFor({ isTerminal: false, env: {}, isPlain: true });
  return parseCommandLine(words, { specs: COMMANDS, version: '0', colours, columns: 80 });
}

/** Returns the output of `--help`. Throws if the command does not exist. */
export function helpOf(...command: readonly string[]): string {
  const request = parse([...command, '--help']);
  if (request.kind !== 'text') throw new Error('--help printed no text');
  return request.text;
}

function prepare(words: readonly string[], stdout: NodeJS.WriteStream, stderr: NodeJS.WriteStream) {
  const request = parse(words);
  if (request.kind !== 'run') throw new Error('it is not run');
  const { spec, operands, values, given, settings } = request;
  const streams = { stdout, stderr, env: {} };
  const output = new Output(streams, settings);
  const invocation = { operands, values, given, output, signal: new AbortController().signal };
  return {
    output,
    run: async () => spec.run(invocation as unknown as Parameters<typeof spec.run>[0]),
  };
}

/** Rejects with the command's error. */
export async function runHere(
  words: readonly string[],
  stdout: NodeJS.WriteStream = process.stdout,
): Promise<void> {
  await prepare(words, stdout, process.stderr).run();
}

/**
 * Returns the output and the exit code of a valid command line, like `conclave` of `child.ts`. Each
 * command also needs a test that runs it as a process.
 */
export async function conclaveHere(words: readonly string[]): Promise<Ended> {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const printed = { stdout: text(stdout), stderr: text(stderr) };
  const { output, run } = prepare(words, stdout as never, stderr as never);
  const code = await run().catch((error: unknown) => {
    output.fail(error);
    return exitCodeOf(error);
  });
  stdout.end();
  stderr.end();
  return { code, signal: null, stdout: await printed.stdout, stderr: await printed.stderr };
}
