/** Finds the file and line at which a user's module failed to load. */
import { relative, resolve } from 'node:path';
import { firstUserFrame, type SourceLine } from './frames.js';
import type { LoadFailure } from './protocol.js';
import { type SourceFile, sourcesOf, sourceText } from './sources.js';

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
