"""The caller and the command of transparency.test.ts. The first argument selects the role."""
import os, pty, resource, signal, subprocess, sys, zlib

role, words = sys.argv[1], sys.argv[2:]


def unusual():
    """Executes the words with every inherited attribute changed from its default."""
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2, signal.SIGRTMIN + 1])
    os.umask(0o027)
    os.nice(1)
    for descriptor in (3, 9, 10, 300):
        copy = os.open("/dev/zero", os.O_RDONLY)
        if copy != descriptor:
            os.dup2(copy, descriptor)
            os.close(copy)
        os.set_inheritable(descriptor, True)
    os.close(0)
    for limit, soft in ((resource.RLIMIT_NOFILE, 512), (resource.RLIMIT_CORE, 0)):
        resource.setrlimit(limit, (soft, resource.getrlimit(limit)[1]))
    env = {
        b"PATH": os.environb[b"PATH"],
        b"not.a-shell name": b"1",
        b"BYTES": b"\xff\n",
        b"root": b"a variable of the launcher",
        b"NODE_OPTIONS": b"--require=/nonexistent",
        b"LARGE1": b"x" * 100_000,
        b"LARGE2": b"y" * 100_000,
    }
    os.execvpe(words[0], [*words, b"\xfe", b""], env)


def describe():
    """Prints what it inherited. Python has changed only SIGINT, SIGPIPE and SIGXFSZ by now."""
    read = lambda name: open(f"/proc/self/{name}", "rb").read()
    descriptors = [n for n in range(400) if os.path.exists(f"/proc/self/fd/{n}")]
    print("descriptors", [(n, os.get_blocking(n)) for n in descriptors])
    print([line for line in read("status").splitlines() if line[:6] in (b"SigBlk", b"SigIgn", b"Umask:")])
    print("nice", os.nice(0), "cwd", os.getcwd(), "session", os.getsid(0))
    print(read("limits").decode())
    for entry in read("environ").split(b"\0"):
        if not entry.startswith(b"HOLDFAST_GUARD_"):
            print(entry[:80], zlib.crc32(entry))
    print(read("cmdline").split(b"\0"))


def echo_signals():
    everything = signal.valid_signals()
    signal.pthread_sigmask(signal.SIG_BLOCK, everything)
    print("ready", flush=True)
    while True:
        number = signal.sigwait(everything)
        print(int(number), flush=True)
        if number == signal.SIGTERM:
            return


def send_signals():
    """Sends each signal that a guard forwards, and prints what the command echoes."""
    child = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
    child.stdout.readline()
    own = "KILL STOP CHLD PIPE XFSZ SEGV BUS FPE ILL TERM".split()
    numbers = signal.valid_signals() - {signal.Signals[f"SIG{name}"] for name in own}
    for number in [*sorted(numbers), signal.SIGTERM]:
        child.send_signal(number)
        print(int(number), child.stdout.readline().strip())
    print("status", child.wait())


def ask():
    """Prompts on the controlling terminal, as sudo and ssh do."""
    with open("/dev/tty") as terminal:
        print("foreground", os.tcgetpgrp(terminal.fileno()) == os.getpgrp(), flush=True)
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        while (line := terminal.readline().strip()) != "quit":
            print(f"got <{line}>", flush=True)


{
    "unusual": unusual,
    "describe": describe,
    "echo-signals": echo_signals,
    "send-signals": send_signals,
    "wait-status": lambda: print(subprocess.call(words)),
    "terminal": lambda: pty.spawn(words),
    "ask": ask,
}[role]()
