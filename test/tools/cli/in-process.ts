/** Runs a command in the test process, to test what it does before it starts anything. */
import { coloursFor } from '../../../src/tools/cli/colours.js';
import { COMMANDS } from '../../../src/tools/cli/commands.js';
import { Output } from '../../../src/tools/cli/output.js';
import { parseCommandLine } from '../../../src/tools/cli/program.js';

export async function runHere(
  words: readonly string[],
  stdout: NodeJS.WriteStream = process.stdout,
): Promise<void> {
  const colours = coloursFor({ isTerminal: false, env: {}, isPlain: true });
  const options = { specs: COMMANDS, version: '0', colours, columns: 80 };
  const request = parseCommandLine(words, options);
  if (request.kind !== 'run') throw new Error('it is not run');
  const { spec, operands, values, given, settings } = request;
  const streams = { stdout, stderr: process.stderr, env: {} };
  const output = new Output(streams, settings);
  const invocation = { operands, values, given, output, signal: new AbortController().signal };
  await spec.run(invocation as unknown as Parameters<typeof spec.run>[0]);
}
