/**
 * The file system of a Go program, with the interface of Node's `fs`. The program can create log
 * files, and all text that it writes becomes output. Nothing reaches a disk.
 */
type Callback = (error: object | null, result?: unknown) => void;

const FLAGS = {
  O_WRONLY: 0o1,
  O_RDWR: 0o2,
  O_CREAT: 0o100,
  O_EXCL: 0o200,
  O_TRUNC: 0o1000,
  O_APPEND: 0o2000,
  O_DIRECTORY: 0o200000,
};
const LOG_FILE = 3;
/** Solutions that serve pprof listen on localhost. Go's network for WebAssembly is in memory. */
const HOSTS = {
  path: '/etc/hosts',
  file: 4,
  bytes: new TextEncoder().encode('127.0.0.1 localhost\n'),
};
const MISSING = { code: 'ENOENT' };
const STAT_FIELDS = 'dev ino mode nlink uid gid rdev size blksize blocks atimeMs mtimeMs ctimeMs';
const EMPTY_FILE = {
  ...Object.fromEntries(STAT_FIELDS.split(' ').map((name) => [name, 0])),
  isDirectory: () => false,
};

/** Go's runtime calls `writeSync` for panics and `println`. Package `os` calls the others. */
export function goFiles(
  print: (bytes: Uint8Array) => void,
  writeSync: (file: number, bytes: Uint8Array) => void,
): object {
  let unread = HOSTS.bytes;
  const missing = (_path: string, done: Callback): void => done(MISSING);
  const succeed = (...values: unknown[]): void => (values.at(-1) as Callback)(null, 0);
  const methods: Record<string, unknown> = {
    constants: FLAGS,
    writeSync,
    write(_file: number, bytes: Uint8Array, _at: 0, length: number, _to: unknown, done: Callback) {
      print(bytes);
      done(null, length);
    },
    read(file: number, bytes: Uint8Array, _at: 0, length: number, _from: unknown, done: Callback) {
      const part = file === HOSTS.file ? unread.subarray(0, length) : unread.subarray(0, 0);
      unread = unread.subarray(part.length);
      bytes.set(part);
      done(null, part.length);
    },
    open(path: string, flags: number, _mode: number, done: Callback) {
      if (path === HOSTS.path) {
        unread = HOSTS.bytes;
        done(null, HOSTS.file);
      } else if (flags & (FLAGS.O_CREAT | FLAGS.O_WRONLY | FLAGS.O_RDWR)) done(null, LOG_FILE);
      else done(MISSING);
    },
    fstat: (_file: number, done: Callback) => done(null, EMPTY_FILE),
    stat: missing,
    lstat: missing,
    readlink: missing,
    readdir: missing,
  };
  return new Proxy(methods, { get: (_, name: string) => methods[name] ?? succeed });
}
