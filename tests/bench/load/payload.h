/* Record values, which are slices of one shared pool of bytes. */
#ifndef STRANDLINE_BENCH_PAYLOAD_H
#define STRANDLINE_BENCH_PAYLOAD_H

#include <stddef.h>
#include <stdint.h>

/* Fills the pool. `kind` is `random` (incompressible) or `json` (compresses to about a quarter of its size). */
void payload_init(const char *kind, size_t record_size);
/* The value of record `number`; valid for the life of the program. */
void *payload_of(uint64_t number);

#endif
