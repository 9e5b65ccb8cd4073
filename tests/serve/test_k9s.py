"""k9s on a terminal: sim serve --skip-waits -- python tests/serve/test_k9s.py"""

import os
import pathlib
import pty
import re
import select
import subprocess
import termios
import time
import unittest


def kubectl(*arguments):
    subprocess.run(["kubectl", *arguments], check=True)


class K9s(unittest.TestCase):
    def shows(self, pattern):
        drawn, deadline = b"", time.monotonic() + 60
        while True:
            text = re.sub(r"(\x1b(\[[0-9;?]*[a-zA-Z]|\(B)|\s)+", " ", drawn.decode(errors="replace"))
            if re.search(pattern, text):
                return
            self.assertLess(time.monotonic(), deadline, f"{pattern} is not in {text}")
            if select.select([self.terminal], [], [], 1)[0]:
                drawn += os.read(self.terminal, 1 << 16)

    def test_the_views_follow_the_cluster(self):
        kubectl("apply", "-f", pathlib.Path(__file__).with_name("shop.yaml"))
        kubectl("rollout", "status", "deployment/shop", "--timeout=60s")
        self.terminal, screen = pty.openpty()
        termios.tcsetwinsize(screen, (40, 200))
        # Otherwise k9s asks the internet for its latest version.
        settings = pathlib.Path(os.environ["HOME"], "k9s-test")
        settings.mkdir(exist_ok=True)
        (settings / "config.yaml").write_text("k9s: {skipLatestRevCheck: true}\n")
        # k9s opens /dev/tty, so the terminal must control its session.
        k9s = subprocess.Popen(
            ["setsid", "--ctty", "k9s", "--splashless", "--refresh=1", "--namespace=default", "--command=pods"],
            env={**os.environ, "TERM": "xterm", "K9S_CONFIG_DIR": str(settings), "K9S_LOGS_DIR": str(settings)},
            stdin=screen,
            stdout=screen,
            stderr=screen,
        )
        self.addCleanup(k9s.wait)
        self.addCleanup(k9s.kill)

        self.shows(r"(shop-\S+ .*?1/1 Running .*?worker-\d.*){3}")
        kubectl("run", "zebra", "--image=zebra:1")
        self.shows("zebra")
        os.write(self.terminal, b":nodes\r")
        self.shows("worker-3 Ready")


if __name__ == "__main__":
    unittest.main()
