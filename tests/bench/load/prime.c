/* prime MIB: touches MIB MiB of memory and frees it.
 * Some VMs return free memory to their host. Touching such memory costs 1 to 2 CPU seconds per GB. Recently touched memory costs a fifth of
 * that. */
#include "common.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

int main(int argc, char **argv) {
  long mib = argc > 1 ? atol(argv[1]) : 0;
  if (mib <= 0) die("usage: prime MIB");
  size_t length = (size_t)mib << 20;
  char *memory = mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) die("out of memory");
  /* Request huge pages, because they come from the large free blocks that the VM returns to the host. */
  madvise(memory, length, MADV_HUGEPAGE);
  double cpu = cpu_s();
  for (size_t at = 0; at < length; at += 4096) memory[at] = 1;
  printf("{\"cpu_s_per_gb\":%.4f}\n", (cpu_s() - cpu) / ((double)length / 1e9));
  return 0;
}
