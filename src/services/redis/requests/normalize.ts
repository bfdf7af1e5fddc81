/**
 * Rewrites the arguments of a command before it enters the log. A replica must execute an entry
 * exactly as the version that wrote it did, or a replay would end in another state. Changes to
 * what input is accepted are therefore made here, where they affect new entries only.
 */

import { wordAt } from '../protocol/arguments.js';
import { commandOf, SESSION_WORDS } from '../store/commands.js';
import { withOwnVersion } from '../store/keys/dump-format.js';
import type { Argv } from '../store/request.js';

/** The first byte of compiled Lua. */
const ESCAPE = 0x1b;
/**
 * Replaces a script that is bytecode. The leading space makes the interpreter parse `ESCAPE` as
 * source code, so it reports the same error as Redis.
 */
const NOT_SOURCE = Uint8Array.of(0x20, ESCAPE);

/**
 * Prevents a script from being loaded as bytecode. Lua does not verify bytecode, so a crafted chunk
 * could corrupt the interpreter. Libraries, and scripts that start with `#!`, need no check because
 * they are always parsed as source. `lua/standard.ts` guards Lua's `load` function.
 */
function withoutBytecode(script: Uint8Array): Uint8Array {
  return script[0] === ESCAPE ? NOT_SOURCE : script;
}

function rewritten(argv: Argv, at: number, rewrite: (word: Uint8Array) => Uint8Array): Argv {
  const word = argv[at];
  const other = word && rewrite(word);
  return other === undefined || other === word ? argv : argv.with(at, other);
}

/** Returns the command as replicas should execute it, or the same array if nothing changes. */
export function normalized(argv: Argv, spec = commandOf(argv)): Argv {
  switch (spec?.name) {
    case 'eval':
    case 'eval_ro':
      return rewritten(argv, 1, withoutBytecode);
    case 'script':
      return wordAt(argv, 1).toLowerCase() === 'load' ? rewritten(argv, 2, withoutBytecode) : argv;
    case 'restore':
      return rewritten(argv, 3, withOwnVersion);
    case 'function':
      return wordAt(argv, 1).toLowerCase() === 'restore'
        ? rewritten(argv, 2, withOwnVersion)
        : argv;
    case 'conclave.session': {
      const inner = argv.slice(SESSION_WORDS);
      return [...argv.slice(0, SESSION_WORDS), ...normalized(inner)];
    }
    default:
      return argv;
  }
}
