/* Creates librdkafka clients for the load programs. */
#ifndef STRANDLINE_BENCH_CLIENT_H
#define STRANDLINE_BENCH_CLIENT_H

#include <librdkafka/rdkafka.h>

void client_set(rd_kafka_conf_t *conf, const char *name, const char *value);
/* Creates a client for `--brokers`. Each `--property` overrides the configuration. */
rd_kafka_t *client_new(rd_kafka_type_t type, rd_kafka_conf_t *conf);

/* The two subcommands. Each prints its result as one line of JSON. */
void produce(void);
void consume(void);

#endif
