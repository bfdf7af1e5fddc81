#!/usr/bin/env node
/** The entry point of the `conclave` command, named by `bin` in package.json. */
import { enter } from '../tools/cli/enter.js';

await enter(process.argv.slice(2));
