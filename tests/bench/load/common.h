/* Shared code of the load programs: `--name value` options, clocks, CPU time and fatal errors. */
#ifndef STRANDLINE_BENCH_COMMON_H
#define STRANDLINE_BENCH_COMMON_H

#include <stdint.h>

[[noreturn, gnu::format(printf, 1, 2)]] void die(const char *format, ...);

/* Stores argv. Every lookup scans it, which is fast enough for a few options. */
void options_init(int argc, char **argv);
const char *option(const char *name, const char *otherwise);
int64_t option_number(const char *name, int64_t otherwise);
/* Returns the next `--property key=value`, or nullptr, and advances *at. Set *at to 0 before the first call. */
const char *option_property(int *at);

double now_s(void);      /* monotonic seconds */
double cpu_s(void);      /* user and system seconds of this process, all threads */
void sleep_until(double monotonic_s);

/* Makes the program exit with an error after this timeout. */
void limit_seconds(int64_t seconds);

#endif
