/* The pool of record values. It is larger than the CPU caches, so that values come from main memory, as in a real producer. */
#include "payload.h"

#include "common.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { POOL = 32 << 20, SHORTEST_LINE = 128, LONGEST_LINE = 512 };

static uint8_t *pool;
static size_t size, windows;
/* The offset of each line, and the end of the last. nullptr if all values have the same size. */
static uint32_t *line_starts;
static uint64_t state = 0x9E3779B97F4A7C15u;

static uint64_t next_random(void) {
  state ^= state << 13;
  state ^= state >> 7;
  state ^= state << 17;
  return state;
}

static void fill_random(void) {
  for (size_t at = 0; at + 8 <= POOL; at += 8) {
    uint64_t word = next_random();
    memcpy(pool + at, &word, 8);
  }
}

static void fill_json(void) {
  static const char *const carriers[] = {"UA", "AA", "B6", "DL", "EV", "MQ", "US", "WN", "VX", "FL", "AS", "9E", "F9", "HA", "YV", "OO"};
  static const char *const places[] = {"EWR", "JFK", "LGA", "ATL", "ORD", "LAX", "BOS", "MCO", "CLT", "SFO", "FLL", "MIA", "DCA", "DTW", "DFW", "RDU"};
  size_t at = 0;
  while (at < POOL) {
    uint64_t r = next_random();
    char line[256];
    int length = snprintf(line, sizeof line,
                          "{\"time_hour\":\"2013-%02d-%02dT%02d:00:00Z\",\"carrier\":\"%s\",\"flight\":%d,\"tailnum\":\"N%05d\",\"origin\":\"%s\","
                          "\"dest\":\"%s\",\"dep_delay\":%d,\"arr_delay\":%d,\"air_time\":%d,\"distance\":%d}\n",
                          (int)(r % 12) + 1, (int)(r >> 4) % 28 + 1, (int)(r >> 9 & 15) + 5, carriers[r >> 14 & 15], (int)(r >> 18 & 4095),
                          (int)(r >> 30 & 65535), places[(r >> 46) % 3], places[r >> 48 & 15], (int)(r >> 52 & 63) - 10,
                          (int)(r >> 54 & 127) - 20, (int)(r >> 56 & 255) + 40, (int)(r >> 48 & 2047) + 90);
    size_t room = POOL - at;
    size_t part = (size_t)length < room ? (size_t)length : room;
    memcpy(pool + at, line, part);
    at += part;
  }
}

/* Returns a number below `count`. Small ones are more frequent, like popular users and pages. */
static unsigned skewed(unsigned count) { return (unsigned)(next_random() % (next_random() % count + 1)); }

/* Writes a shop's events. They mix constant keys, a few repeated words, a rising time and random identifiers. */
static void fill_lines(void) {
  static const char *const events[] = {"page_view", "click", "search", "add_to_cart", "checkout_started", "purchase"};
  static const char *const sections[] = {"books", "electronics", "garden", "toys", "kitchen", "sports", "fashion", "office-supplies"};
  static const char *const countries[] = {"US", "DE", "GB", "IN", "BR", "FR", "JP", "CA", "ES", "AU"};
  static const char *const devices[] = {"android", "ios", "desktop", "tablet"};
  line_starts = calloc(POOL / SHORTEST_LINE + 1, sizeof *line_starts);
  if (!line_starts) die("no memory for the payload");
  uint64_t time_ms = 1767225600000;
  size_t at = 0;
  for (windows = 0; at + LONGEST_LINE <= POOL; line_starts[++windows] = (uint32_t)at) {
    unsigned user = skewed(200000), product = skewed(20000);
    time_ms += skewed(20);
    at += (size_t)snprintf((char *)pool + at, LONGEST_LINE,
                           "{\"id\":\"%016lx\",\"timestamp\":%lu,\"event\":\"%s\",\"user_id\":%u,\"country\":\"%s\",\"device\":\"%s\","
                           "\"url\":\"https://shop.example.com/%s/products/%u\",\"price\":%u.99,\"currency\":\"USD\",\"status\":%d,"
                           "\"duration_ms\":%u,\"bytes\":%u}",
                           (unsigned long)next_random(), (unsigned long)time_ms, events[skewed(6)], user, countries[user % 10],
                           devices[user / 10 % 4], sections[product % 8], product, product % 199, next_random() % 50 ? 200 : 404,
                           skewed(2000), 1000 + skewed(90000));
  }
}

void payload_init(const char *kind, size_t record_size) {
  if (record_size == 0 || record_size > POOL / 2) die("--size %zu: expected 1 to %d", record_size, POOL / 2);
  pool = malloc(POOL);
  if (!pool) die("no memory for the payload");
  size = record_size;
  windows = POOL / record_size;
  if (strcmp(kind, "random") == 0)
    fill_random();
  else if (strcmp(kind, "json") == 0)
    fill_json();
  else if (strcmp(kind, "lines") == 0)
    fill_lines();
  else
    die("--payload %s: expected random, json or lines", kind);
}

void *payload_of(uint64_t number, size_t *length) {
  size_t index = number % windows;
  *length = line_starts ? line_starts[index + 1] - line_starts[index] : size;
  return pool + (line_starts ? line_starts[index] : index * size);
}
