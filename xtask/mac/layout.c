// Checks the numbers in the two macos.rs files of executor/os against Apple's headers.
#include <fcntl.h>
#include <stddef.h>
#include <sys/proc_info.h>
#include <sys/sysctl.h>
#include <sys/un.h>
#include <unistd.h>

#define CHECK(condition) _Static_assert(condition, #condition)

CHECK(sizeof(struct kinfo_proc) == 648);
CHECK(offsetof(struct kinfo_proc, kp_proc.p_starttime.tv_sec) == 0);
CHECK(offsetof(struct kinfo_proc, kp_proc.p_starttime.tv_usec) == 8);
CHECK(offsetof(struct kinfo_proc, kp_proc.p_stat) == 36);
CHECK(offsetof(struct kinfo_proc, kp_proc.p_pid) == 40);
CHECK(offsetof(struct kinfo_proc, kp_proc.p_sigignore) == 232);
CHECK(offsetof(struct kinfo_proc, kp_eproc.e_ppid) == 560);
CHECK(offsetof(struct kinfo_proc, kp_eproc.e_pgid) == 564);

CHECK(sizeof(struct proc_fdinfo) == 8 && offsetof(struct proc_fdinfo, proc_fd) == 0);
CHECK(offsetof(struct vnode_fdinfowithpath, pfi.fi_openflags) == 0);
CHECK(offsetof(struct vnode_fdinfowithpath, pvip) == 24);
CHECK(sizeof(struct vnode_fdinfowithpath) == 24 + sizeof(struct vnode_info_path));
CHECK(PROC_PIDFDVNODEPATHINFO == 2 && FWRITE == 2);
CHECK(SYNC_VOLUME_FULLSYNC == 1 && SYNC_VOLUME_WAIT == 2);
CHECK(sizeof(((struct sockaddr_un *)0)->sun_path) == 104);
