/** Finds the file and line at which a user's module failed to load. */
import { existsSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { localPath } from '../support/user-module.js';
import type { LoadFailure } from './protocol.js';
import { isLibrary, type SourceFile, sourcesOf, sourceText } from './sources.js';

interface SourceLine {
  readonly path: string;
  readonly line: number;
}

/** A line of a stack trace that ends with a path or URL and a position. */
const FRAME = /(?:^|[ (])((?:file:|\/|[A-Za-z]:[\\/]).*?):(\d+)(?::\d+)?\)?$/gm;
/** The paths that jiti and `require` append to a message. */
const APPENDED_PATHS = /\s*\n(Require stack:[\s\S]*| \S.*:\d+:\d+)$/;
const LINES_MAX = 5;
const EXCERPT_LENGTH_MAX = 100;

/** Returns the message, followed by the position and the source text if they are known. */
export function describeLoadFailure(entry: string, failure: LoadFailure): string {
  const frame = firstUserFrame(failure.stack);
  const found = frame === undefined ? linesInSources(resolve(entry), failure) : [frame];
  const lines = found.slice(0, LINES_MAX).map(({ path, line }, at) => {
    const text = sourceText(path).split('\n')[line - 1]?.trim().slice(0, EXCERPT_LENGTH_MAX);
    const near = relative('.', path);
    const position = `${near.startsWith('..') ? path : near}:${line}`;
    return `  ${at === 0 ? 'at' : 'or'} ${position}${text ? `: ${text}` : ''}`;
  });
  return [failure.message.replace(APPENDED_PATHS, ''), ...lines].join('\n');
}

/** Returns the frames of a stack trace that are in files, the innermost first. */
export function framesOf(stack: string): SourceLine[] {
  return [...stack.matchAll(FRAME)].map(([, place = '', line]) => {
    return { path: localPath(place) ?? resolve(place), line: Number(line) };
  });
}

export function firstUserFrame(stack: string): SourceLine | undefined {
  return framesOf(stack).find(({ path, line }) => !isLibrary(path) && line > 0 && existsSync(path));
}

/**
 * Whether a user's code threw the error while Node.js loaded it. Only the calls above the loader
 * count: the stack of a parse error starts with a position too, and ends with the importer's calls.
 */
export function isThrownByModule(stack: string): boolean {
  const [aboveLoader = ''] = stack.split(/^ +at .*node:internal\/modules\//m);
  const calls = aboveLoader.split('\n').filter((line) => /^ +at /.test(line));
  return firstUserFrame(calls.join('\n')) !== undefined;
}

/** Node.js gives no position for a pending `await`, or an ES module's syntax or import error. */
function linesInSources(entry: string, { type, stack }: LoadFailure): SourceLine[] {
  const find = (linesOf: (file: SourceFile) => number[]): SourceLine[] => {
    return sourcesOf(entry).flatMap((it) => linesOf(it).map((line) => ({ path: it.path, line })));
  };
  if (type === 'waiting') return find((it) => it.awaitLines);
  if (/Cannot find (module|package)/.test(stack)) {
    return find((it) => it.unresolved.map(({ line }) => line));
  }
  if (!stack.startsWith('SyntaxError')) return [];
  return find((it) => (it.syntaxErrorLine === undefined ? [] : [it.syntaxErrorLine]));
}
