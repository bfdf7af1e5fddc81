/**
 * A state machine for fuzzers. Its state is the list of commands that it has executed, so a lost,
 * repeated or reordered command changes the state.
 */
import { closing } from '../../actors/rsm/closing.js';
import type { ApplyContext, StateMachine } from '../../actors/rsm/state-machine.js';

const NAME_BYTES_MAX = 16;

/** A command that starts with `name`, padded with spaces. The machine replies with the command. */
export function namedCommand(name: string, sizeBytes = 0): Uint8Array {
  const command = Buffer.alloc(Math.max(name.length, sizeBytes), ' ');
  command.write(name);
  return new Uint8Array(command.buffer, command.byteOffset, command.length);
}

export class RecordingMachine implements StateMachine {
  /** Each executed command, as `NAME@LOG_TIME`. */
  history: string[] = [];
  /** The number of snapshots that have been neither read to the end nor released. */
  openSnapshots = 0;

  get executedNames(): string[] {
    return this.history.map((line) => line.slice(0, line.indexOf('@')));
  }

  apply(command: Uint8Array, { timeMicros }: ApplyContext): Uint8Array {
    const name = Buffer.from(command.subarray(0, NAME_BYTES_MAX)).toString().trimEnd();
    this.history.push(`${name}@${timeMicros}`);
    return new Uint8Array(command);
  }

  /** A shard's clock advances between commands only if its state machine has this method. */
  advance(): void {}

  read(): Uint8Array {
    return new Uint8Array();
  }

  /** The snapshot has one piece for each command. */
  snapshot(): Iterable<Uint8Array> {
    const pieces = this.history.map((line) => namedCommand(`${line}\n`));
    this.openSnapshots++;
    return closing(pieces.values(), () => {
      this.openSnapshots--;
    });
  }

  restore(bytes: Uint8Array): void {
    this.history = Buffer.from(bytes).toString().split('\n').slice(0, -1);
  }
}

export function snapshotBytesOf(state: Pick<StateMachine, 'snapshot'>): Buffer {
  const snapshot = state.snapshot();
  return Buffer.concat(snapshot instanceof Uint8Array ? [snapshot] : [...snapshot]);
}
