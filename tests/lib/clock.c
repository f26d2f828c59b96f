// An LD_PRELOAD library that shifts the clocks of a process. The file at CLOCK_SHIFT_FILE holds a `struct shift`, and may end after
// its first field. With CLOCK_SHIFT_TIMERS, the monotonic clock moves too, and a Rust program's waits end when it passes their deadline.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <threads.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000L
// The kernel knows of no shift, so a wait looks at the clock this often.
#define SLICE_NS 200000000L
// No machine has been running for this long, so a later deadline is one of the wall clock.
#define WALL_SINCE_S 1000000000L
#define NEXT(name) \
  static typeof(name) *next; \
  if (!next) next = dlsym(RTLD_NEXT, #name)

struct shift {
  int64_t seconds;
  // The earlier values of `seconds`, oldest first, for the times of files.
  int64_t count;
  struct {
    int64_t since_ns, seconds;
  } leaps[];
};

static struct shift none;
static volatile struct shift *shift = &none;
static int moves_timers;

[[gnu::constructor]] static void map_shift(void) {
  int file = open(getenv("CLOCK_SHIFT_FILE"), O_RDONLY);
  shift = mmap(nullptr, lseek(file, 0, SEEK_END), PROT_READ, MAP_SHARED, file, 0);
  if (shift == MAP_FAILED) abort();
  close(file);
  moves_timers = getenv("CLOCK_SHIFT_TIMERS") != nullptr;
}

static int64_t shift_of(clockid_t clock) {
  int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
  return is_wall || (moves_timers && clock == CLOCK_MONOTONIC) ? shift->seconds : 0;
}

static int real_time(clockid_t clock, struct timespec *now) {
  NEXT(clock_gettime);
  return next(clock, now);
}

static struct timespec real_deadline(const struct timespec *deadline) {
  int64_t seconds = deadline->tv_sec - shift_of(deadline->tv_sec > WALL_SINCE_S ? CLOCK_REALTIME : CLOCK_MONOTONIC);
  return (struct timespec){seconds < 0 ? 0 : seconds, deadline->tv_nsec};
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = real_time(clock, now);
  if (result == 0) now->tv_sec += shift_of(clock);
  return result;
}

int gettimeofday(struct timeval *now, void *zone) {
  struct timespec exact;
  int result = clock_gettime(CLOCK_REALTIME, &exact);
  TIMESPEC_TO_TIMEVAL(now, &exact);
  return result;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *until, struct timespec *left) {
  NEXT(clock_nanosleep);
  struct timespec real = flags & TIMER_ABSTIME ? real_deadline(until) : *until;
  return next(clock, flags, &real, left);
}

// librdkafka waits with these two.
int cnd_timedwait(cnd_t *condition, mtx_t *mutex, const struct timespec *deadline) {
  NEXT(cnd_timedwait);
  struct timespec real = real_deadline(deadline);
  return next(condition, mutex, &real);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
  NEXT(pthread_cond_timedwait);
  struct timespec real = real_deadline(deadline);
  return next(condition, mutex, &real);
}

// Python's locks wait with this one, if it was built for a C library without sem_clockwait.
int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
  NEXT(sem_timedwait);
  struct timespec real = real_deadline(deadline);
  return next(semaphore, &real);
}

int epoll_wait(int poll, struct epoll_event *events, int count, int timeout_ms) {
  NEXT(epoll_wait);
  return next(poll, events, count, moves_timers && timeout_ms > SLICE_NS / 1000000 ? SLICE_NS / 1000000 : timeout_ms);
}

// Rust's standard library passes futexes a deadline, and parking_lot a duration. Both wait again after EINTR.
long syscall(long number, ...) {
  NEXT(syscall);
  long a[6];
  va_list list;
  va_start(list, number);
  for (int i = 0; i < 6; i++) a[i] = va_arg(list, long);
  va_end(list);
  int command = a[1] & FUTEX_CMD_MASK;
  if (!moves_timers || number != SYS_futex || (command != FUTEX_WAIT && command != FUTEX_WAIT_BITSET) || !a[3])
    return next(number, a[0], a[1], a[2], a[3], a[4], a[5]);

  struct timespec asked = *(struct timespec *)a[3], slice = {0, 0};
  if (command == FUTEX_WAIT_BITSET) {
    asked = real_deadline(&asked);
    real_time(a[1] & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC, &slice);
  }
  slice = (struct timespec){slice.tv_sec + (slice.tv_nsec + SLICE_NS) / SECOND_NS, (slice.tv_nsec + SLICE_NS) % SECOND_NS};
  int is_sliced = asked.tv_sec != slice.tv_sec ? asked.tv_sec > slice.tv_sec : asked.tv_nsec > slice.tv_nsec;
  long result = next(number, a[0], a[1], a[2], is_sliced ? &slice : &asked, a[4], a[5]);
  if (result < 0 && errno == ETIMEDOUT && is_sliced) errno = EINTR;
  return result;
}

int statx(int directory, const char *path, int flags, unsigned mask, struct statx *status) {
  NEXT(statx);
  int result = next(directory, path, flags, mask, status);
  struct timespec now;
  real_time(CLOCK_REALTIME, &now);
  // A time in the kernel's future was set by a program, and is already shifted.
  if (result != 0 || status->stx_mtime.tv_sec > now.tv_sec) return result;
  int64_t written_ns = status->stx_mtime.tv_sec * SECOND_NS + status->stx_mtime.tv_nsec, leap = shift->count - 1;
  while (leap >= 0 && shift->leaps[leap].since_ns > written_ns) leap--;
  if (leap >= 0) status->stx_mtime.tv_sec += shift->leaps[leap].seconds;
  return result;
}
