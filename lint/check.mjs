/** `npm run check`: runs the static checks, and stops at the first one that fails. */
import { spawnSync } from 'node:child_process';
import { TSC } from '../build/compiler.mjs';

const CHECKS = {
  'types and unused variables': `node ${TSC} -p tsconfig.json`,
  'types and unused variables of the tests': `node ${TSC} -p test`,
  'formatting and lint rules': 'biome ci --error-on-warnings .',
  'line length': 'node lint/lines.mjs',
  'import cycles between folders': 'node lint/folders.mjs',
  "XState's private members": 'node lint/xstate-internals.mjs',
  determinism: 'node lint/determinism.mjs',
  'types of the browser code': `node ${TSC} -p src/tools/viz/page`,
  'direction of imports': 'depcruise machines actors src test bench',
  'unused files and exports': 'knip --no-progress',
  'public API': 'node lint/api.mjs',
};

for (const [subject, command] of Object.entries(CHECKS)) {
  console.log(`Checking ${subject}: ${command}`);
  const { status } = spawnSync(command, { shell: true, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
