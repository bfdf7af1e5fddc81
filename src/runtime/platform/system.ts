/** The capabilities of the operating system. All platform checks belong in this file. */
import { constants } from 'node:fs';
import { platform, versions } from 'node:process';

const isWindows = platform === 'win32';
const isMac = platform === 'darwin';

/** A directory can be opened and synced. Windows does not need directory syncs. */
export const SYNCS_DIRECTORIES = !isWindows;
/** Only a file that was opened for writing can be synced. */
export const SYNCS_WRITERS_ONLY = isWindows;
/**
 * A file can be renamed, replaced or removed while another process, such as a scanner, has it open.
 */
export const RENAMES_OPEN_FILES = !isWindows;
/**
 * The flag that opens a file exclusively, until its holder closes it or dies. Node.js does not
 * export this libuv constant.
 */
export const EXCLUSIVE_OPEN = isWindows ? 0x10000000 : undefined;
/** The flag for write-through to the disk. Node.js does not export the constant for Windows. */
export const WRITE_THROUGH = isWindows ? 0x04000000 : constants.O_DSYNC;

/** A worker can use a file descriptor that another thread has opened. On Deno it gets `EBADF`. */
export const SHARES_DESCRIPTORS = versions['deno'] === undefined;

/** File modes such as 0600 control access. Windows uses inherited access control lists. */
export const HAS_FILE_MODES = !isWindows;

/** File systems are usually case-insensitive. */
export const MAY_IGNORE_CASE = isWindows || isMac;
/**
 * A directory can lead to another location without being a symbolic link, for example as the mount
 * point of a drive.
 */
export const HIDES_LINKS = isWindows;
/** Globs follow shell rules: they are case-sensitive, and `\` escapes a character. */
export const HAS_SHELL_GLOBS = !isWindows;

/** Entries that the system creates in the root of a volume. Most users cannot read them. */
export const OF_VOLUME: readonly string[] = [
  ...['lost+found', '.snapshot', '.zfs'],
  ...['System Volume Information', '$RECYCLE.BIN', '$Recycle.Bin'],
  ...['.fseventsd', '.Spotlight-V100', '.TemporaryItems', '.Trashes'],
];
/** Files that Finder and Explorer create in the folders that they display. */
export const OF_DESKTOP: readonly string[] = ['.DS_Store', 'desktop.ini', 'Thumbs.db'];

/** Converts a path's separators to `/`. */
export function slashed(path: string): string {
  return isWindows ? path.replaceAll('\\', '/') : path;
}

/** Removes the slash that a URL's `pathname` has before a Windows drive letter. */
export function withoutSlashBeforeDrive(path: string): string {
  return isWindows ? path.replace(/^\/(?=[a-z]:\/)/i, '') : path;
}

/** Unix domain sockets are available. */
export const HAS_SOCKET_FILES = !isWindows;
/** The `/proc` file system is available. */
export const HAS_PROC = platform === 'linux';

/** One process can signal another to stop. On Windows it can only kill the other process. */
export const SENDS_SIGNALS = !isWindows;
/** A process can keep running after its terminal closes. Windows kills it a few seconds later. */
export const OUTLIVES_TERMINAL = !isWindows;
/** The signals that request a stop, with their exit codes. Only Windows sends SIGBREAK. */
export const STOP_SIGNALS = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129, SIGBREAK: 149 } as const;

/** Returns the signal that an exit code of Node.js stands for on a system without signals. */
export function signalBehind(code: number | null): NodeJS.Signals | null {
  if (SENDS_SIGNALS) return null;
  if (code === 1) return 'SIGKILL';
  return code === 134 ? 'SIGABRT' : null;
}

/** Returns true if there is a graphical display to open a browser on. */
export function hasDisplay(): boolean {
  if (isWindows || isMac) return true;
  return ['DISPLAY', 'WAYLAND_DISPLAY'].some((name) => (process.env[name] ?? '') !== '');
}

/** Returns the command that opens an address in the user's browser. */
export function browserCommand(address: string): readonly [string, ...string[]] {
  if (isWindows) return ['rundll32', 'url.dll,FileProtocolHandler', address];
  return [isMac ? 'open' : 'xdg-open', address];
}
