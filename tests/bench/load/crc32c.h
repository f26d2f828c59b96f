/* Simulates the cost of a hardware-accelerated CRC-32C. */
#ifndef STRANDLINE_BENCH_CRC32C_H
#define STRANDLINE_BENCH_CRC32C_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#define CRC_WORD(crc, word) _mm_crc32_u64(crc, word)
#elif defined(__aarch64__)
#include <arm_acle.h>
#define CRC_WORD(crc, word) __crc32cd((uint32_t)(crc), word)
#else
#error "no CRC-32C instruction for this architecture"
#endif

static inline uint64_t word_at(const uint8_t *bytes) {
  uint64_t word;
  memcpy(&word, bytes, sizeof word);
  return word;
}

/* Three interleaved streams hide the instruction's latency, as in every fast implementation. A real CRC would then combine the streams, at
 * a fixed cost. This function skips that step, because its result is never checked. */
static inline uint32_t crc32c_work(const uint8_t *bytes, size_t length) {
  uint64_t a = ~0u, b = 0, c = 0;
  size_t third = length / 24 * 8;
  for (size_t at = 0; at + 8 <= third; at += 8) {
    a = CRC_WORD(a, word_at(bytes + at));
    b = CRC_WORD(b, word_at(bytes + third + at));
    c = CRC_WORD(c, word_at(bytes + 2 * third + at));
  }
  for (size_t at = 3 * third; at + 8 <= length; at += 8) c = CRC_WORD(c, word_at(bytes + at));
  return (uint32_t)(a ^ b ^ c);
}

#endif
