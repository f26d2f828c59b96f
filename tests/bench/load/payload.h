/* Record values, which are slices of one shared pool of bytes. */
#ifndef STRANDLINE_BENCH_PAYLOAD_H
#define STRANDLINE_BENCH_PAYLOAD_H

#include <stddef.h>
#include <stdint.h>

/* Fills the pool. `kind` is `random` (incompressible), `json` (compresses to about a quarter of its size) or `lines`.
 * With `lines`, each value is one whole JSON document of about 250 bytes, and `record_size` is ignored. */
void payload_init(const char *kind, size_t record_size);
/* The value of record `number`; valid for the life of the program. */
void *payload_of(uint64_t number, size_t *length);

#endif
