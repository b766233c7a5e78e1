/* An idle workload. It appends its start time and process id to the file that STARTS names. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

int main(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    int64_t record[] = {now.tv_sec * INT64_C(1000000000) + now.tv_nsec, getpid()};
    if (write(open(getenv("STARTS"), O_WRONLY | O_APPEND), record, sizeof record) < 0)
        return 1;
    return pause();
}
