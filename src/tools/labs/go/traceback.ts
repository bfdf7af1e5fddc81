/** Reads the tracebacks of Go's runtime, and describes crashes and waits with the user's lines. */
import { getOrAdd } from '../../../../actors/get-or-add.js';

export interface Crash {
  /** Such as ` at raft.go:12 in ticker`. Empty if the traceback has no line of the user's files. */
  readonly place: string;
  /** Continues a sentence whose subject is the server. */
  readonly problem: string;
  /** True if `go test` may allow what the program has done. */
  readonly isLimit?: boolean;
}

export interface Goroutine {
  readonly activity: Activity;
  /** Such as `raft.go:12 in ticker`, the innermost call first. */
  readonly frames: readonly string[];
  /** The `go` statement that has started the goroutine, if it is the user's. */
  readonly origin: string | undefined;
}

/**
 * Each pattern matches a goroutine's state, or the function that the user's code has called. A
 * correct server rarely stays in a blocked state. The likely causes of a deadlock come first.
 */
const ACTIVITIES = [
  { pattern: /^chan send/, text: 'waits to send on a channel', isBlocked: true },
  { pattern: /WaitGroup\)?\.Wait/, text: 'waits for a WaitGroup', isBlocked: true },
  { pattern: /Mutex\)?\.R?Lock/, text: 'waits for a lock', isBlocked: true },
  { pattern: /ClientEnd\)\.Call/, text: 'waits for the reply to an RPC', isBlocked: false },
  { pattern: /^chan receive/, text: 'waits to receive from a channel', isBlocked: false },
  { pattern: /Cond\)?\.Wait/, text: 'waits on a sync.Cond', isBlocked: false },
  { pattern: /^select/, text: 'waits in a select', isBlocked: false },
  { pattern: /^sleep/, text: 'sleeps', isBlocked: false },
  { pattern: /^/, text: 'is ready to run', isBlocked: false },
] as const;
type Activity = (typeof ACTIVITIES)[number];

const GOROUTINE = /^goroutine \d+ [^[\n]*\[(.*)\]:\n((?:.+\n?)*)/gm;
const FRAME = /^(created by )?(\S+?)(?:\([^()]*\)| in goroutine \d+)?\n\t(.+):(\d+)/gm;
/** An error in a helper function is usually the mistake of a caller. */
const FRAMES_SHOWN = 2;
/** A traceback with this many goroutines explains a lack of memory. */
const FLOOD_MIN = 1000;
/** Go prints up to 100 frames of a goroutine. This many of the user's show a recursion. */
const DEEP_MIN = 15;
const TOO_DEEP =
  'overflowed its stack. Look for endless recursion. If the recursion does end, use a loop: ' +
  'the stack of about 10,000 calls is a limit of Conclave, and `go test` allows more';
const TOO_LARGE =
  'needs more than 128 MB of memory. This is a limit of Conclave, which `go test` does not have. ' +
  'Look for a huge channel or slice, or for a loop that allocates without end';

/** `files` are the user's own. Goroutines that have nothing to do with them are left out. */
export function readGoroutines(traceback: string, files: readonly string[]): Goroutine[] {
  return [...traceback.matchAll(GOROUTINE)].flatMap(([, state = '', stack = '']) => {
    const frames: string[] = [];
    let origin: string | undefined;
    let callee = '';
    for (const [, isOrigin, symbol = '', path = '', line] of stack.matchAll(FRAME)) {
      const file = files.find((it) => `/${path}`.endsWith(`/${it}`));
      const frame = `${file?.replace(/.*\//, '')}:${line} in ${functionName(symbol)}`;
      if (file === undefined) callee = frames.length === 0 && !isOrigin ? symbol : callee;
      else if (isOrigin) origin = frame;
      else if (!/gowrap\d+$/.test(symbol)) frames.push(frame);
    }
    const activity = ACTIVITIES.find((it) => it.pattern.test(`${state} ${callee}`)) as Activity;
    return frames.length > 0 || origin !== undefined ? { activity, frames, origin } : [];
  });
}

/** Returns the user's functions in a stack of JavaScript, the innermost first. It has no lines. */
export function functionsIn(stack: string, files: readonly string[]): string[] {
  // The module's function names have `_` instead of all punctuation but dots.
  const packages = files.map((it) => it.replace(/\/.*/, '').replace(/\W/g, '_'));
  const frame = new RegExp(`at (?:\\S*[_$])?(?:${packages.join('|')})\\.(\\S+)`, 'g');
  return [...new Set([...stack.matchAll(frame)].map(([, it = '']) => functionName(it)))];
}

/** Blames the goroutine with the most frames, or else a function in the stack of JavaScript. */
export function overflowOf({ stack = '' }: Error, traceback: string, files: readonly string[]) {
  const [name] = functionsIn(stack, files);
  const stacks = readGoroutines(traceback, files).map(({ frames }) => frames);
  const [deepest = []] = stacks.sort((a, b) => b.length - a.length);
  const place = deepest.length >= DEEP_MIN ? placeOf(deepest) : name && ` in ${name}`;
  return { place: place ?? '', problem: TOO_DEEP, isLimit: true };
}

/** `names` are the user's functions on the stack, the innermost first. */
export function busyLoopText(names: readonly string[]): string {
  const place = names.length === 0 ? '' : ` in ${names.slice(0, 2).join(', called from ')}`;
  return (
    `a goroutine loops without waiting${place}. ` +
    'This is a limit of Conclave, and may not be a bug: `go test` interrupts such a loop, but ' +
    'WebAssembly cannot. Add time.Sleep(10 * time.Millisecond) to the loop, or wait on a ' +
    'sync.Cond or a channel. If the loop should end by itself, check its condition'
  );
}

/** Turns `6.5840/raft.(*Raft).ticker.func1` into `ticker`. */
function functionName(symbol: string): string {
  const parts = symbol.replace(/\[.*\]/, '').split('.');
  return parts.findLast((it) => !/^((func|gowrap|deferwrap)?\d+)?$/.test(it)) ?? symbol;
}

/** `runtimeText` has no traceback if the program has called `os.Exit`, as `log.Fatal` does. */
export function crashOf(
  runtimeText: string,
  files: readonly string[],
  { reason, lastOutput }: { readonly reason: string; readonly lastOutput: string | undefined },
): Crash {
  const [, kind, message = ''] = /^(panic|fatal error): (.*)/m.exec(runtimeText) ?? [];
  if (kind === undefined) {
    const output = lastOutput === undefined ? '' : ` after it printed "${lastOutput.trim()}"`;
    return { place: '', problem: `ended with ${reason}${output}` };
  }
  const goroutines = readGoroutines(runtimeText, files);
  const place = placeOf(goroutines[0]?.frames ?? []);
  if (kind === 'panic') return { place, problem: `panicked: ${message}` };
  if (message === 'out of memory' && goroutines.length >= FLOOD_MIN)
    return floodOf('they have used up its memory', goroutines);
  if (message === 'stack overflow') return { place, problem: TOO_DEEP, isLimit: true };
  if (message === 'out of memory') return { place, problem: TOO_LARGE, isLimit: true };
  return { place, problem: `ended with a fatal error: ${message}` };
}

/** Blames the `go` statement that has started the most goroutines. */
export function floodOf(evidence: string, goroutines: readonly Goroutine[]): Crash {
  const [[origin = '', members = []] = []] = grouped(goroutines, (it) => it.origin ?? '');
  const [[waiting] = []] = grouped(members, waitText);
  const most = origin === '' ? '' : ` Most were started at ${origin}. Such a goroutine ${waiting}.`;
  return {
    place: '',
    problem:
      `has a flood of goroutines: ${evidence}.${most} ` +
      'Look for a go statement in a loop that does not sleep, or for goroutines that never ' +
      'end. `go test` allows more than Conclave',
    isLimit: true,
  };
}

/** Returns a line for each place at which goroutines wait, the blocked ones first. */
export function waitLines(goroutines: readonly Goroutine[]): string[] {
  const rank = ([first]: readonly Goroutine[]): number =>
    ACTIVITIES.indexOf(first?.activity as Activity);
  return grouped(goroutines, waitText)
    .sort(([, a], [, b]) => rank(a) - rank(b))
    .map(([text, { length }]) => (length === 1 ? text : `${text} (${length} goroutines)`));
}

function waitText({ activity, frames }: Goroutine): string {
  return activity.text + placeOf(frames);
}

function placeOf(frames: readonly string[]): string {
  const shown = [...new Set(frames)].slice(0, FRAMES_SHOWN);
  return shown.length === 0 ? '' : ` at ${shown.join(', called from ')}`;
}

/** The largest group comes first. */
function grouped(
  goroutines: readonly Goroutine[],
  keyOf: (goroutine: Goroutine) => string,
): [string, Goroutine[]][] {
  const groups = new Map<string, Goroutine[]>();
  for (const it of goroutines) getOrAdd(groups, keyOf(it), () => []).push(it);
  return [...groups].sort(([, a], [, b]) => b.length - a.length);
}
