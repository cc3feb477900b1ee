/*
 * A library that is preloaded into a host's program, for the faults that a mount cannot cause in
 * a file that is already open. `host fault` writes the present fault to the file in HOST_FAULT:
 *
 *   slow PATH, hung PATH, read-only PATH    for the absolute PATH and everything below it
 *   clock SINCE PERCENT OFFSET              from that second on, the speed and offset of the clock
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define SLOW_MICROSECONDS 200000
#define REAL(name) \
  static __typeof__(name) *real; \
  if (!real) real = dlsym(RTLD_NEXT, #name)

static const char *fault = "";

__attribute__((constructor)) static void map_fault(void) {
  int file = openat(AT_FDCWD, getenv("HOST_FAULT"), O_RDONLY);
  fault = mmap(NULL, PATH_MAX, PROT_READ, MAP_SHARED, file, 0);
  if (fault == MAP_FAILED) abort();
  close(file);
}

static int is_hit(const char *kind, const char *path) {
  size_t skipped = strlen(kind);
  if (strncmp(fault, kind, skipped) != 0) return 0;
  size_t length = strlen(fault + skipped);
  return strncmp(path, fault + skipped, length) == 0 && (!path[length] || path[length] == '/');
}

/* Waits as long as the fault demands, and says whether the call must fail. */
static int fails(const char *path, int is_write) {
  if (!*fault || !path) return 0;
  char whole[2 * PATH_MAX];
  if (*path != '/' && getcwd(whole, PATH_MAX)) {
    for (; strncmp(path, "../", 3) == 0; path += 3) *strrchr(whole, '/') = 0;
    path = strncat(strcat(whole, "/"), path, PATH_MAX - 1);
  }
  if (is_hit("slow ", path)) usleep(SLOW_MICROSECONDS);
  while (is_hit("hung ", path)) usleep(50000);
  if (!is_write || !is_hit("read-only ", path)) return 0;
  errno = EROFS;
  return 1;
}

static int fails_on(int file, int is_write) {
  if (!*fault) return 0;
  char link[32], path[PATH_MAX] = "";
  sprintf(link, "/proc/self/fd/%d", file);
  return readlink(link, path, PATH_MAX - 1) > 0 && *path == '/' && fails(path, is_write);
}

#define WRAP(type, name, parameters, arguments, failure) \
  type name parameters { \
    REAL(name); \
    return failure ? -1 : real arguments; \
  }

WRAP(ssize_t, write, (int f, const void *b, size_t n), (f, b, n), fails_on(f, 1))
WRAP(ssize_t, writev, (int f, const struct iovec *v, int n), (f, v, n), fails_on(f, 1))
WRAP(ssize_t, pwrite64, (int f, const void *b, size_t n, off64_t o), (f, b, n, o), fails_on(f, 1))
WRAP(ssize_t, pwritev64, (int f, const struct iovec *v, int n, off64_t o), (f, v, n, o),
     fails_on(f, 1))
WRAP(int, ftruncate64, (int f, off64_t n), (f, n), fails_on(f, 1))
WRAP(int, fsync, (int f), (f), fails_on(f, 0))
WRAP(int, fdatasync, (int f), (f), fails_on(f, 0))
WRAP(int, access, (const char *p, int m), (p, m), fails(p, m & W_OK))
WRAP(int, rename, (const char *p, const char *q), (p, q), fails(p, 1))
WRAP(int, unlink, (const char *p), (p), fails(p, 1))
WRAP(int, statfs64, (const char *p, struct statfs64 *s), (p, s), fails(p, 0))
/* The kernel says that a directory exists before it says that the disk is read-only. */
WRAP(int, mkdir, (const char *p, mode_t m), (p, m), fails(p, faccessat(AT_FDCWD, p, F_OK, 0)))

int open64(const char *path, int flags, ...) {
  REAL(open64);
  va_list rest;
  va_start(rest, flags);
  mode_t mode = va_arg(rest, mode_t);
  va_end(rest);
  return fails(path, flags & (O_WRONLY | O_RDWR)) ? -1 : real(path, flags, mode);
}

int scandir64(const char *path, struct dirent64 ***list, int (*keep)(const struct dirent64 *),
              int (*order)(const struct dirent64 **, const struct dirent64 **)) {
  REAL(scandir64);
  fails(path, 0);
  return real(path, list, keep, order);
}

DIR *opendir(const char *path) {
  REAL(opendir);
  fails(path, 0);
  return real(path);
}

/* libuv calls statx by its number. */
long syscall(long number, ...) {
  REAL(syscall);
  long a[6];
  va_list rest;
  va_start(rest, number);
  for (int at = 0; at < 6; at++) a[at] = va_arg(rest, long);
  va_end(rest);
  if (number == SYS_statx && (int)a[0] == AT_FDCWD) fails((const char *)a[1], 0);
  return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

/* The time that JavaScript and OpenSSL see. Timers use another clock. */
int gettimeofday(struct timeval *restrict now, void *restrict zone) {
  REAL(gettimeofday);
  int result = real(now, zone);
  long long since, percent, offset;
  if (*fault == 'c' && sscanf(fault, "clock %lld %lld %lld", &since, &percent, &offset) == 3) {
    long long elapsed = (now->tv_sec - since) * 1000000 + now->tv_usec;
    long long shown = (since + offset) * 1000000 + elapsed * percent / 100;
    *now = (struct timeval){shown / 1000000, shown % 1000000};
  }
  return result;
}

time_t time(time_t *copy) {
  struct timeval now;
  gettimeofday(&now, NULL);
  if (copy) *copy = now.tv_sec;
  return now.tv_sec;
}
