// Preload this to make a process see 32 processors.
#include <string.h>

int sched_getaffinity(int process, size_t size, void *mask) {
    (void)process;
    memset(mask, 0, size);
    memset(mask, 255, 4);
    return 0;
}
