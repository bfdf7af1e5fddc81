/** Memory limits in mock trees of /proc and /sys. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'tap';
import { cgroupMemoryLimit } from '../../../src/runtime/platform/cgroup.js';

const V2 = 'sys/fs/cgroup';
const V1 = 'sys/fs/cgroup/memory';
const V1_UNLIMITED = '9223372036854771712';
const NONE = Number.POSITIVE_INFINITY;

const CASES: Record<string, [cgroup: string, files: Record<string, string>, limit: number]> = {
  'v2, own limit': ['0::/a/b', { [`${V2}/a/b/memory.max`]: '100' }, 100],
  'v2, smallest up the tree': [
    '0::/a/b/c',
    {
      [`${V2}/a/memory.max`]: '100',
      [`${V2}/a/b/memory.max`]: '300',
      [`${V2}/a/b/c/memory.max`]: 'max',
      [`${V2}/a/sibling/memory.max`]: '1',
    },
    100,
  ],
  "v2, a parent's memory.high": ['0::/a/b', { [`${V2}/a/memory.high`]: '100' }, 100],
  'v2, container': ['0::/', { [`${V2}/memory.max`]: '100' }, 100],
  'v2, outside of the namespace': ['0::/../a', { [`${V2}/memory.max`]: '100' }, NONE],
  'v2, unlimited': ['0::/a', { [`${V2}/a/memory.max`]: 'max' }, NONE],
  'v1 next to an empty v2': [
    '5:cpu:/other\n4:blkio,memory:/a/b\n0::/',
    {
      [`${V1}/a/memory.limit_in_bytes`]: '100',
      [`${V1}/a/b/memory.limit_in_bytes`]: V1_UNLIMITED,
      [`${V1}/other/memory.limit_in_bytes`]: '1',
    },
    100,
  ],
  'v1, parent hidden from the container': [
    '4:memory:/ecs/task/container',
    { [`${V1}/memory.stat`]: 'rss 1\nhierarchical_memory_limit 100' },
    100,
  ],
  'v1, subtree mounted elsewhere': [
    '4:memory:/docker/x/a/b',
    {
      'proc/self/mountinfo': '40 36 0:36 /docker/x /cg rw shared:1 - cgroup cgroup rw,memory',
      'cg/a/memory.limit_in_bytes': '100',
    },
    100,
  ],
  'v1, unlimited': ['4:memory:/', { [`${V1}/memory.limit_in_bytes`]: V1_UNLIMITED }, NONE],
  'no cgroups': ['', {}, NONE],
};

test('cgroup: the limit is the smallest of the cgroup and its ancestors', async (t) => {
  const folder = t.testdir();
  for (const [index, [name, [cgroup, files, limit]]] of Object.entries(CASES).entries()) {
    const root = join(folder, String(index));
    for (const [path, text] of Object.entries({ ...files, 'proc/self/cgroup': cgroup })) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), `${text}\n`);
    }
    t.equal(cgroupMemoryLimit(root), limit, name);
  }
});
