/** Spells the commands in a message so that they work in the shell that started this process. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { LISTED_COMMANDS } from './overview.js';

/** The npm scripts of a clone that run the `conclave` command. */
const CLONE_SCRIPTS = ['start', 'playground', 'bench', 'lab', 'charts', 'soak'];
const FIRST_WORDS = [...LISTED_COMMANDS, 'help', '--help', '<command>'].join('|');
/** A command starts a line, or follows a quote or a colon. The group captures its arguments. */
const COMMAND = new RegExp(
  `(?<=^ *|'|: )conclave(?= (?:${FIRST_WORDS})(?![\\w.-])([^'\n]*))`,
  'gm',
);

/** `conclave` is on the user's PATH only after a global installation. */
export function pasteable(text: string, env: NodeJS.ProcessEnv): string {
  const { npm_command: npm, npm_package_name: name, npm_lifecycle_event: script = '' } = env;
  if (npm === 'exec' || isScriptOfDependent(env)) return text.replace(COMMAND, 'npx conclave');
  if (name !== 'conclave' || !CLONE_SCRIPTS.includes(script)) return text;
  // Without `--silent`, npm's banner would end up in the file or the pipe.
  return text.replace(COMMAND, (_, words: string) => {
    return / [>|] /.test(words) ? 'npm start --silent --' : 'npm start --';
  });
}

/** In any other project, `npx` would download an unrelated package. */
function isScriptOfDependent({ npm_package_json: manifest }: NodeJS.ProcessEnv): boolean {
  return manifest !== undefined && existsSync(join(manifest, '../node_modules/.bin/conclave'));
}
