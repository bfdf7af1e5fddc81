/** Users' text in a message cannot control the terminal. */
import { test } from 'tap';
import { ConclaveError } from '../../../src/runtime/support/errors.js';
import { Output } from '../../../src/tools/cli/output.js';

test('output: every kind of message escapes control characters, and keeps its layout', async (t) => {
  const written: string[] = [];
  const streams = { stdout: {}, stderr: { write: (it: string) => written.push(it) }, env: {} };
  const settings = { json: false, quiet: false, verbose: true, plain: true };
  const output = new Output(streams as never, settings);
  const text = '\x1b[2J\x9b\r\x07\u202e é語\n\tnext';
  for (const kind of ['note', 'detail', 'warn'] as const) output[kind](text);
  output.fail(new ConclaveError('INPUT', text));
  const expected = /\\u001b\[2J\\u009b\\u000d\\u0007\\u202e é語\n\tnext/;
  t.match(written, Array(5).fill(expected), 'including the stack trace');
});
