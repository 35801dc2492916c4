"""The client on an unsupported interpreter, and while the interpreter exits."""

import ast
import subprocess
import sys
import unittest
from pathlib import Path

from support import ADDRESS

import sundial


def run_program(source: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-c", source], capture_output=True, text=True, check=False)


class OlderPython(unittest.TestCase):
    def test_it_can_parse_the_file_that_checks_the_version(self) -> None:
        tree = ast.parse(Path(sundial.__file__).read_text(), feature_version=(3, 7))
        self.assertTrue(tree.body)

    def test_every_import_names_the_required_version(self) -> None:
        for module in ("sundial", "sundial.aio", "sundial.xdr", "sundial.oncrpc"):
            errors = run_program(f"import sys; sys.version_info = (3, 14, 0); import {module}").stderr
            self.assertRegex(errors.splitlines()[-1], "^ImportError: Sundial needs Python 3.15 or later")


class Exiting(unittest.TestCase):
    def test_the_first_call_of_a_process_can_come_from_atexit_or_a_finalizer(self) -> None:
        by_name = f"localhost:{sundial.oncrpc.parse_address(ADDRESS)[1]}"
        for register in ("atexit.register(", "weakref.finalize(sundial, "):
            result = run_program(
                "import atexit, sundial, weakref\n"
                f"kv = sundial.Client([{by_name!r}], timeout=60)\n"
                "def at_exit():\n"
                "    with kv, kv.lock('exit'): print(kv.put('exiting', 'v') > 0)\n"
                f"{register}at_exit)"
            )
            self.assertEqual((result.stdout, result.stderr), ("True\n", ""))

    def test_a_call_from_a_destructor_fails_once_no_thread_can_start(self) -> None:
        result = run_program(
            "import sundial\n"
            "class Late:\n"
            f"    def __del__(self, kv=sundial.Client([{ADDRESS!r}])): kv.put('exiting', 'v')\n"
            "late = Late()"
        )
        self.assertIn("ClosedError: the interpreter is exiting", result.stderr)
