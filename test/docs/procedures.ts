/** Extracts the procedures from `docs/operating/run.md`, and runs their commands as a user would. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MAIN } from '../cli/child.js';
import { ROOT } from './documents.js';

/** The code blocks in one language in a `##` section, including its subsections and lists. */
export function blocksUnder(heading: string, language: string): readonly string[] {
  const guide = readFileSync(join(ROOT, 'docs/operating/run.md'), 'utf8');
  const section = guide.split(/^## /m).find((it) => it.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(/^( *)```(.*)\n([\s\S]*?)^\1```$/gm)];
  return blocks.flatMap(([, indent = '', tag, body = '']) => {
    return tag === language ? [body.replace(new RegExp(`^${indent}`, 'gm'), '')] : [];
  });
}

/** The commands in the `sh` blocks of a section. Each command is one line without its comment. */
export function commandsUnder(heading: string): readonly string[] {
  const lines = blocksUnder(heading, 'sh')
    .join('')
    .replace(/\\\n\s*/g, '')
    .split('\n');
  const commands = lines.map((line) => line.replace(/(^|\s)#.*/, '').trim()).filter(Boolean);
  if (commands.length === 0) throw new Error(`the guide has no commands under '${heading}'`);
  return commands;
}

/** Runs a command in a shell, and resolves with its output. Rejects unless it exits with 0. */
export async function runCommand(command: string, cwd: string): Promise<string> {
  const script = `conclave() { "$NODE" "$MAIN" "$@"; }; ${command}`;
  const env = { ...process.env, NODE: process.execPath, MAIN, NODE_OPTIONS: '' };
  const { stdout } = await promisify(execFile)('sh', ['-c', script], { cwd, env });
  return stdout;
}
