/** Returns the plan for the arguments of `npm run lab`, without running it. */
import { coloursFor } from '../../src/tools/cli/colours.js';
import { commandOf, settingsOf } from '../../src/tools/cli/lab/npm-script.js';
import { type Plan, readPlan } from '../../src/tools/cli/lab/plan.js';
import { parseCommandLine } from '../../src/tools/cli/program.js';
import { LAB_TESTS } from './labs.js';

export function planOf(words: readonly string[]): Plan {
  const colours = coloursFor({ isTerminal: false, env: {}, isPlain: true });
  const options = { specs: [commandOf('lab', LAB_TESTS)], version: '0', colours, columns: 80 };
  const request = parseCommandLine(['lab', ...words], options);
  if (request.kind !== 'run') throw new Error(request.text);
  const { values, caller } = settingsOf('lab', request.values as never, LAB_TESTS);
  return readPlan({ operands: request.operands, values }, caller);
}
