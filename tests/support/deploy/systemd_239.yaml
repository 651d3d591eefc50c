# What systemd 239, the version of RHEL 8, knows: two groups of system calls with their subgroups,
# and the directives of services and timers. The names are those of its tag v239, in
# src/shared/seccomp-util.c and src/core/load-fragment-gperf.gperf.m4.

"@system-service":
  _llseek _newselect accept accept4 access add_key alarm arch_prctl bind brk capget capset chdir
  chmod chown chown32 clock_getres clock_gettime clock_nanosleep clone close connect copy_file_range
  creat dup dup2 dup3 epoll_create epoll_create1 epoll_ctl epoll_ctl_old epoll_pwait epoll_wait
  epoll_wait_old eventfd eventfd2 execve execveat exit exit_group faccessat fadvise64 fadvise64_64
  fallocate fchdir fchmod fchmodat fchown fchown32 fchownat fcntl fcntl64 fdatasync fgetxattr
  flistxattr flock fork fremovexattr fsetxattr fstat fstat64 fstatat64 fstatfs fstatfs64 fsync
  ftruncate ftruncate64 futex futimesat get_mempolicy get_robust_list get_thread_area getcpu getcwd
  getdents getdents64 getegid getegid32 geteuid geteuid32 getgid getgid32 getgroups getgroups32
  getitimer getpeername getpgid getpgrp getpid getppid getpriority getrandom getresgid getresgid32
  getresuid getresuid32 getrlimit getrusage getsid getsockname getsockopt gettid gettimeofday getuid
  getuid32 getxattr inotify_add_watch inotify_init inotify_init1 inotify_rm_watch io_cancel
  io_destroy io_getevents io_setup io_submit ioctl ioprio_get ioprio_set ipc kcmp keyctl kill lchown
  lchown32 lgetxattr link linkat listen listxattr llistxattr lremovexattr lseek lsetxattr lstat
  lstat64 madvise mbind membarrier memfd_create migrate_pages mincore mkdir mkdirat mknod mknodat
  mlock mlock2 mlockall mmap mmap2 move_pages mprotect mq_getsetattr mq_notify mq_open
  mq_timedreceive mq_timedsend mq_unlink mremap msgctl msgget msgrcv msgsnd msync munlock munlockall
  munmap name_to_handle_at nanosleep newfstatat nice oldfstat oldlstat oldolduname oldstat olduname
  open openat pause personality pipe pipe2 poll ppoll prctl pread64 preadv preadv2 prlimit64
  process_vm_readv process_vm_writev pselect6 pwrite64 pwritev pwritev2 read readahead readdir
  readlink readlinkat readv recv recvfrom recvmmsg recvmsg remap_file_pages removexattr rename
  renameat renameat2 request_key restart_syscall rmdir rt_sigaction rt_sigpending rt_sigprocmask
  rt_sigqueueinfo rt_sigreturn rt_sigsuspend rt_sigtimedwait rt_tgsigqueueinfo
  sched_get_priority_max sched_get_priority_min sched_getaffinity sched_getattr sched_getparam
  sched_getscheduler sched_rr_get_interval sched_setaffinity sched_setattr sched_setparam
  sched_setscheduler sched_yield select semctl semget semop semtimedop send sendfile sendfile64
  sendmmsg sendmsg sendto set_mempolicy set_robust_list set_thread_area set_tid_address set_tls
  setfsgid setfsgid32 setfsuid setfsuid32 setgid setgid32 setgroups setgroups32 setitimer setns
  setpgid setpriority setregid setregid32 setresgid setresgid32 setresuid setresuid32 setreuid
  setreuid32 setrlimit setsid setsockopt setuid setuid32 setxattr shmat shmctl shmdt shmget shutdown
  sigaction sigaltstack signal signalfd signalfd4 sigpending sigprocmask sigreturn sigsuspend socket
  socketcall socketpair splice stat stat64 statfs statfs64 statx symlink symlinkat sync
  sync_file_range syncfs sysinfo tee tgkill time timer_create timer_delete timer_getoverrun
  timer_gettime timer_settime timerfd_create timerfd_gettime timerfd_settime times tkill truncate
  truncate64 ugetrlimit umask uname unlink unlinkat unshare userfaultfd utime utimensat utimes vfork
  vmsplice wait4 waitid waitpid write writev

"@privileged":
  _sysctl acct adjtimex bpf capset chown chown32 chroot clock_adjtime clock_settime delete_module
  fchown fchown32 fchownat finit_module init_module ioperm iopl kexec_file_load kexec_load lchown
  lchown32 nfsservctl pciconfig_iobase pciconfig_read pciconfig_write pivot_root quotactl reboot
  s390_pci_mmio_read s390_pci_mmio_write setdomainname setfsuid setfsuid32 setgroups setgroups32
  sethostname setresuid setresuid32 setreuid setreuid32 settimeofday setuid setuid32 stime swapoff
  swapon vhangup

"directives":
  AccuracySec After Alias AllowIsolate Also AmbientCapabilities AppArmorProfile AssertACPower
  AssertArchitecture AssertCapability AssertControlGroupController AssertDirectoryNotEmpty
  AssertFileIsExecutable AssertFileNotEmpty AssertFirstBoot AssertGroup AssertHost
  AssertKernelCommandLine AssertKernelVersion AssertNeedsUpdate AssertNull AssertPathExists
  AssertPathExistsGlob AssertPathIsDirectory AssertPathIsMountPoint AssertPathIsReadWrite
  AssertPathIsSymbolicLink AssertSecurity AssertUser AssertVirtualization Before BindPaths
  BindReadOnlyPaths BindTo BindsTo BlockIOAccounting BlockIODeviceWeight BlockIOReadBandwidth
  BlockIOWeight BlockIOWriteBandwidth BusName BusPolicy CPUAccounting CPUAffinity CPUQuota
  CPUSchedulingPolicy CPUSchedulingPriority CPUSchedulingResetOnFork CPUShares CPUWeight
  CacheDirectory CacheDirectoryMode Capabilities CapabilityBoundingSet CollectMode ConditionACPower
  ConditionArchitecture ConditionCapability ConditionControlGroupController
  ConditionDirectoryNotEmpty ConditionFileIsExecutable ConditionFileNotEmpty ConditionFirstBoot
  ConditionGroup ConditionHost ConditionKernelCommandLine ConditionKernelVersion
  ConditionNeedsUpdate ConditionNull ConditionPathExists ConditionPathExistsGlob
  ConditionPathIsDirectory ConditionPathIsMountPoint ConditionPathIsReadWrite
  ConditionPathIsSymbolicLink ConditionSecurity ConditionUser ConditionVirtualization
  ConfigurationDirectory ConfigurationDirectoryMode Conflicts DefaultDependencies DefaultInstance
  Delegate Description DeviceAllow DevicePolicy Documentation DynamicUser Environment
  EnvironmentFile ExecReload ExecStart ExecStartPost ExecStartPre ExecStop ExecStopPost
  FailureAction FileDescriptorStoreMax Group GuessMainPID IOAccounting IODeviceWeight
  IOReadBandwidthMax IOReadIOPSMax IOSchedulingClass IOSchedulingPriority IOWeight
  IOWriteBandwidthMax IOWriteIOPSMax IPAccounting IPAddressAllow IPAddressDeny IgnoreOnIsolate
  IgnoreOnSnapshot IgnoreSIGPIPE InaccessibleDirectories InaccessiblePaths JobRunningTimeoutSec
  JobTimeoutAction JobTimeoutRebootArgument JobTimeoutSec JoinsNamespaceOf KeyringMode KillMode
  KillSignal LimitAS LimitCORE LimitCPU LimitDATA LimitFSIZE LimitLOCKS LimitMEMLOCK LimitMSGQUEUE
  LimitNICE LimitNOFILE LimitNPROC LimitRSS LimitRTPRIO LimitRTTIME LimitSIGPENDING LimitSTACK
  LockPersonality LogExtraFields LogLevelMax LogsDirectory LogsDirectoryMode MemoryAccounting
  MemoryDenyWriteExecute MemoryHigh MemoryLimit MemoryLow MemoryMax MemorySwapMax MountAPIVFS
  MountFlags NetClass Nice NoNewPrivileges NonBlocking NotifyAccess OOMScoreAdjust OnActiveSec
  OnBootSec OnCalendar OnFailure OnFailureIsolate OnFailureJobMode OnStartupSec OnUnitActiveSec
  OnUnitInactiveSec PAMName PIDFile PartOf PassEnvironment PermissionsStartOnly Persistent
  Personality PrivateDevices PrivateMounts PrivateNetwork PrivateTmp PrivateUsers
  PropagateReloadFrom PropagateReloadTo PropagatesReloadTo ProtectControlGroups ProtectHome
  ProtectKernelModules ProtectKernelTunables ProtectSystem RandomizedDelaySec ReadOnlyDirectories
  ReadOnlyPaths ReadWriteDirectories ReadWritePaths RebootArgument RefuseManualStart
  RefuseManualStop ReloadPropagatedFrom RemainAfterElapse RemainAfterExit RemoveIPC RequiredBy
  Requires RequiresMountsFor RequiresOverridable Requisite RequisiteOverridable Restart
  RestartForceExitStatus RestartPreventExitStatus RestartSec RestrictAddressFamilies
  RestrictNamespaces RestrictRealtime RootDirectory RootDirectoryStartOnly RootImage
  RuntimeDirectory RuntimeDirectoryMode RuntimeDirectoryPreserve RuntimeMaxSec SELinuxContext
  SecureBits SendSIGHUP SendSIGKILL Slice SmackProcessLabel Sockets SourcePath StandardError
  StandardInput StandardInputData StandardInputText StandardOutput StartLimitAction StartLimitBurst
  StartLimitInterval StartLimitIntervalSec StartupBlockIOWeight StartupCPUShares StartupCPUWeight
  StartupIOWeight StateDirectory StateDirectoryMode StopWhenUnneeded SuccessAction SuccessExitStatus
  SupplementaryGroups SysVStartPriority SyslogFacility SyslogIdentifier SyslogLevel
  SyslogLevelPrefix SystemCallArchitectures SystemCallErrorNumber SystemCallFilter TTYPath TTYReset
  TTYVHangup TTYVTDisallocate TasksAccounting TasksMax TemporaryFileSystem TimeoutSec
  TimeoutStartSec TimeoutStopSec TimerSlackNSec Type UMask USBFunctionDescriptors USBFunctionStrings
  Unit UnsetEnvironment User UtmpIdentifier UtmpMode WakeSystem WantedBy Wants WatchdogSec
  WorkingDirectory
