import { test } from 'tap';
import { HELP, helpOf } from '../../../src/services/redis/dispatch/help.js';
import { COMMANDS } from '../../../src/services/redis/store/commands.js';

test('HELP: each container command lists all its subcommands', (t) => {
  for (const spec of COMMANDS.values()) {
    if (spec.subcommands.size === 0) continue;
    const told = new Set(Object.keys(HELP[spec.name] ?? {}).map((it) => it.split(' ')[0]));
    for (const name of spec.subcommands.keys()) {
      t.ok(name === 'help' || told.has(name.toUpperCase()), `${spec.name} ${name}`);
    }
    t.match(
      (helpOf(spec) as string[]).slice(0, 3),
      [/^[A-Z]+ <subcommand> /, String, /^ {4}/],
      spec.name,
    );
  }
  t.end();
});
