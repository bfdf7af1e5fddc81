/** Creates the recorder of a log on a real disk, as a replica's thread does. */
import { crc32 } from 'node:zlib';
import { LogIdentityRecorder } from '../../../src/runtime/storage/log-identity.js';
import { DiskIdentityFile } from '../../../src/runtime/storage/log-identity-file.js';

export function diskRecorder(directory: string, isAllowed?: () => boolean): LogIdentityRecorder {
  return new LogIdentityRecorder(new DiskIdentityFile(directory), crc32, isAllowed);
}
