/** What the operating system can do. Asked here only, so that a system's habits have one place. */
import { constants } from 'node:fs';
import { platform } from 'node:process';

const isWindows = platform === 'win32';
const isMac = platform === 'darwin';

/** A directory can be opened, and synced; Windows needs no such sync. */
export const SYNCS_DIRECTORIES = !isWindows;
/** Only a file that was opened for writing can be synced. */
export const SYNCS_WRITERS_ONLY = isWindows;
/** A file can be renamed, replaced or removed whoever has it open, such as a virus scanner. */
export const RENAMES_OPEN_FILES = !isWindows;
/**
 * A file can be opened so that nobody else can, until its holder closes it or dies. Node.js has no
 * name for the flag of libuv that asks for it.
 */
export const EXCLUSIVE_OPEN = isWindows ? 0x10000000 : undefined;
/** Opens a file whose writes go through to the disk. On Windows this flag has no name either. */
export const WRITE_THROUGH = isWindows ? 0x04000000 : constants.O_DSYNC;

/** File modes such as 0600 control access. Windows uses inherited access control lists. */
export const HAS_FILE_MODES = !isWindows;

/** Names that differ in case only are mostly one file. */
export const MAY_IGNORE_CASE = isWindows || isMac;
/** A directory may lead elsewhere and not call itself a link, as a mounted drive. */
export const HIDES_LINKS = isWindows;
/** Users know globs from their shell: case counts, and `\` makes a sign plain text. */
export const HAS_SHELL_GLOBS = !isWindows;

/** What a volume has at its top though nobody has put it there. Most users may not read it. */
export const OF_VOLUME: readonly string[] = [
  ...['lost+found', '.snapshot', '.zfs'],
  ...['System Volume Information', '$RECYCLE.BIN', '$Recycle.Bin'],
  ...['.fseventsd', '.Spotlight-V100', '.TemporaryItems', '.Trashes'],
];
/** What Finder and Explorer leave in a folder that they have shown. */
export const OF_DESKTOP: readonly string[] = ['.DS_Store', 'desktop.ini', 'Thumbs.db'];

/** A path as a user types it, with `/` between its folders. */
export function slashed(path: string): string {
  return isWindows ? path.replaceAll('\\', '/') : path;
}

/** The `pathname` of a URL has a slash before a drive, which no path has. */
export function withoutSlashBeforeDrive(path: string): string {
  return isWindows ? path.replace(/^\/(?=[a-z]:\/)/i, '') : path;
}

/** A process can listen at a file. */
export const HAS_SOCKET_FILES = !isWindows;
/** Processes and their descriptors are paths, too. */
export const HAS_PROC = platform === 'linux';

/** One process can ask another to stop. On Windows it can only end it; its console asks. */
export const SENDS_SIGNALS = !isWindows;
/** A process may go on when its terminal is closed. Windows ends it some seconds later. */
export const OUTLIVES_TERMINAL = !isWindows;
/** What asks a process to stop, with the code of its exit. Only Windows sends the last. */
export const STOP_SIGNALS = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129, SIGBREAK: 149 } as const;

/** The signal that an exit code of Node.js may stand for, where no process ends by one. */
export function signalBehind(code: number | null): NodeJS.Signals | null {
  if (SENDS_SIGNALS) return null;
  if (code === 1) return 'SIGKILL';
  return code === 134 ? 'SIGABRT' : null;
}

/** Whether a browser that is opened could be seen. */
export function hasDisplay(): boolean {
  if (isWindows || isMac) return true;
  return ['DISPLAY', 'WAYLAND_DISPLAY'].some((name) => (process.env[name] ?? '') !== '');
}

/** The command that shows an address in the user's browser. */
export function browserCommand(address: string): readonly [string, ...string[]] {
  if (isWindows) return ['rundll32', 'url.dll,FileProtocolHandler', address];
  return [isMac ? 'open' : 'xdg-open', address];
}
