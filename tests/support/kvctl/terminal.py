"""A program at a terminal that a test types into."""

import os
import pty
import re
import select
import signal

from kvcluster import KVCTL, PATIENCE_S, wait_until


class Terminal:
    """A program, by default an interactive bash: what is typed, and what the screen shows from
    then on."""

    patience_s = PATIENCE_S

    def __init__(self, endpoints, folder, *command):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.chdir(folder)
            os.environ.update(PS1="READY> ", KVCTL_ENDPOINTS=endpoints, TERM="dumb",
                              PATH=f"{os.path.dirname(KVCTL)}:{os.environ['PATH']}")
            command = command or ["bash", "--norc", "--noprofile", "--noediting", "-i"]
            os.execvp(command[0], command)
        self.screen = ""
        self.has_prompted = False  # since the last command line

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.fd >= 0:
            self.hang_up()
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)

    def shows(self, pattern):
        """Waits for the pattern, and forgets all up to its end."""
        while not (found := re.search(pattern, self.screen)):
            assert select.select([self.fd], [], [], self.patience_s)[0], (pattern, self.screen)
            self.screen += os.read(self.fd, 65536).decode(errors="replace").replace("\r\n", "\n")
        before, self.screen = self.screen[:found.end()], self.screen[found.end():]
        self.has_prompted |= "READY> " in before
        return before

    def hang_up(self):
        os.close(self.fd)
        self.fd = -1

    def ends(self):
        options = os.WEXITED | os.WNOWAIT | os.WNOHANG
        wait_until(lambda: os.waitid(os.P_PID, self.pid, options), "it ends")

    def press(self, keys):
        os.write(self.fd, keys.encode())

    def type(self, line):
        """A command line, and past its echo. A prompt that came later could split the echo."""
        if not self.has_prompted:
            self.shows("READY> ")
        self.press(f"{line}\n")
        self.shows(re.escape(line[-60:]) + "\n")
        self.has_prompted = False
