/**
 * The scripts that clients have sent, by the names that Redis gives them. `EVALSHA` leaves the port
 * as `EVAL` with the text, so that whoever executes an entry of the log has the script in it, also
 * after a restart, on a replica that is new, or in another group. A port that begins anew knows
 * none, like a Redis that does, and clients send the text again.
 */
import { bytesOf, stringOf } from '../../actors/codec/byte-strings.js';
import { sha1 } from '../../actors/codec/sha1.js';
import { commandOf, SESSION_WORDS } from '../../actors/redis/commands.js';
import { isError, type Reply } from '../../actors/redis/reply.js';
import type { Argv } from '../../actors/redis/request.js';
import { refusal, wordAt } from './local-command.js';
import { type Step, StoreRequest } from './store-request.js';

/** What all texts may take; the one that was not used for longest is forgotten first. */
const TEXT_BYTES_MAX = 16 * 1024 * 1024;

/** The approximate overhead of one script: its name and two map entries. */
const ENTRY_BYTES = 400;

const FLUSH_HOW = refusal('ERR SCRIPT FLUSH only support SYNC|ASYNC option');

/** Commands by name, as they are sent on. */
const WITH_TEXT: ReadonlyMap<string, Uint8Array> = new Map([
  ['evalsha', bytesOf('EVAL')],
  ['evalsha_ro', bytesOf('EVAL_RO')],
]);

/** `SCRIPT LOAD`, which a replica executes: it compiles the script, to see whether it can be. */
export function isLoad(argv: Argv): boolean {
  return commandOf(argv)?.name === 'script' && wordAt(argv, 1).toLowerCase() === 'load';
}

export class ScriptTexts {
  readonly #texts = new Map<string, Uint8Array>();
  /** By text: to hash each time what is sent again and again would cost more than to look it up. */
  readonly #names = new Map<string, string>();
  #sizeBytes = 0;
  readonly #sizeBytesMax: number;

  constructor(sizeBytesMax = TEXT_BYTES_MAX) {
    this.#sizeBytesMax = sizeBytesMax;
  }

  /** How many it knows. */
  get size(): number {
    return this.#texts.size;
  }

  /** The command with its script's text; one whose script is unknown is left as it is. */
  withText(argv: Argv): Argv {
    const spec = commandOf(argv);
    if (spec?.name === 'conclave.session') {
      return [...argv.slice(0, SESSION_WORDS), ...this.withText(argv.slice(SESSION_WORDS))];
    }
    if (isLoad(argv)) this.#remember(argv[2] as Uint8Array);
    const script = argv[1];
    if (!spec?.name.startsWith('eval') || script === undefined) return argv;
    const name = WITH_TEXT.get(spec.name);
    if (name === undefined) {
      this.#remember(script);
      return argv;
    }
    const text = this.#find(stringOf(script).toLowerCase());
    return text === undefined ? argv : [name, text, ...argv.slice(2)];
  }

  /** `SCRIPT EXISTS`, `FLUSH` and `LOAD`. */
  execute(argv: Argv): Step {
    switch (wordAt(argv, 1).toLowerCase()) {
      case 'exists':
        return argv.slice(2).map((it) => (this.#texts.has(stringOf(it).toLowerCase()) ? 1 : 0));
      case 'flush':
        if (argv.length > 3 || !/^(sync|async|)$/i.test(wordAt(argv, 2))) return FLUSH_HOW;
        this.#texts.clear();
        this.#names.clear();
        this.#sizeBytes = 0;
        return 'OK';
      default:
        return this.#load(argv);
    }
  }

  /** What is sent behind this may use it already. */
  #load(argv: Argv): Step {
    const name = this.#remember(argv[2] as Uint8Array);
    const finish = (reply: Reply): Reply => {
      if (isError(reply)) this.#forget(name);
      return reply;
    };
    return new StoreRequest({
      request: { argv, random: 0, database: 0 },
      isRead: true,
      shard: 0,
      finish,
    });
  }

  #find(name: string): Uint8Array | undefined {
    const text = this.#texts.get(name);
    if (text === undefined) return undefined;
    this.#texts.delete(name);
    this.#texts.set(name, text);
    return text;
  }

  #remember(script: Uint8Array): string {
    // It would evict all others, and then itself.
    if (ENTRY_BYTES + script.byteLength > this.#sizeBytesMax) return sha1(script);
    const text = stringOf(script);
    const known = this.#names.get(text);
    if (known !== undefined) return known;
    const name = sha1(script);
    this.#names.set(text, name);
    // What was received in one piece must not be kept for the sake of one script.
    this.#texts.set(name, script.slice());
    this.#sizeBytes += ENTRY_BYTES + script.byteLength;
    for (const oldest of this.#texts.keys()) {
      if (this.#sizeBytes <= this.#sizeBytesMax) break;
      this.#forget(oldest);
    }
    return name;
  }

  #forget(name: string): void {
    const text = this.#texts.get(name);
    if (text === undefined) return;
    this.#texts.delete(name);
    this.#names.delete(stringOf(text));
    this.#sizeBytes -= ENTRY_BYTES + text.byteLength;
  }
}
