/** Extracts the procedures from `docs/operating/`, and runs their commands as a user would. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MAIN } from '../tools/cli/child.js';
import { DOCUMENTS, ROOT } from './documents.js';

/** The code blocks in one language in a section, including its subsections and lists. */
export function blocksUnder(heading: string, language: string): readonly string[] {
  const pages = DOCUMENTS.filter((it) => it.startsWith('docs/operating/'));
  const sections = pages.flatMap((it) => readFileSync(join(ROOT, it), 'utf8').split(/^## /m));
  const subsections = sections.flatMap((it) => it.split(/^### /m));
  const section = [...sections, ...subsections].find((it) => it.startsWith(`${heading}\n`)) ?? '';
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

/** Runs a command in Bash, and resolves with its output. Rejects unless it exits with 0. */
export async function runCommand(command: string, cwd: string): Promise<string> {
  const script = `conclave() { "$NODE" "$MAIN" "$@"; }; ${command}`;
  const env = { ...process.env, NODE: process.execPath, MAIN, NODE_OPTIONS: '' };
  const { stdout } = await promisify(execFile)('bash', ['--norc', '-c', script], { cwd, env });
  return stdout;
}
