/** Preloaded with `--require`. It advances `Date.now` by `CLOCK_SHIFT_MS` in each thread. */
const shiftMs = Number(process.env['CLOCK_SHIFT_MS']);
const realNow = Date.now;
Date.now = () => realNow() + shiftMs;
