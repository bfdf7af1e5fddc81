/** Creates the recorder of a log on a real disk, as a replica's thread does. */
import { crc32 } from 'node:zlib';
import { DiskIdentityFile } from '../../../src/runtime/storage/disk/log-identity-file.js';
import { LogIdentityRecorder } from '../../../src/runtime/storage/log/log-identity.js';

export function diskRecorder(directory: string): LogIdentityRecorder {
  return new LogIdentityRecorder(new DiskIdentityFile(directory), crc32);
}
