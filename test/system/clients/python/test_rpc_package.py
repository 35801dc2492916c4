"""What the RPC runtime imports, and what its errors tell the user."""

import enum
import subprocess
import sys
import unittest

import sundial
from sundial import oncrpc, xdr
from sundial.gen import kv


class Color(enum.IntEnum):
    RED = 1


class Importing(unittest.TestCase):
    def test_the_rpc_runtime_does_not_load_the_client_of_the_store(self) -> None:
        program = "import sys, sundial.oncrpc; from sundial import xdr; print(*sys.modules)"
        modules = subprocess.check_output([sys.executable, "-c", program], text=True).split()
        self.assertIn("sundial.oncrpc", modules)
        self.assertEqual([name for name in modules if name in ("asyncio", "sundial._core", "sundial.gen")], [])

    def test_every_name_of_the_package_is_loaded_on_first_use(self) -> None:
        program = "import sundial; sundial.gen.kv.KV_V1; from sundial import *; print(Client.__module__)"
        self.assertEqual(subprocess.check_output([sys.executable, "-c", program], text=True), "sundial._client\n")
        self.assertLessEqual(set(sundial.__all__), set(dir(sundial)))
        self.assertFalse(hasattr(sundial, "Clients"))

    def test_naming_an_error_imports_nothing_once_a_part_of_the_client_is_loaded(self) -> None:
        for part in ("aio", "check", "codec", "op"):
            program = f"import sys, sundial.{part}; sys.meta_path.clear(); sundial.UnavailableError, sundial.Span"
            subprocess.check_call([sys.executable, "-c", program])

    def test_the_blocking_client_does_not_inherit_from_a_mock_of_the_asyncio_client(self) -> None:
        program = "import sundial; sundial.aio.Client = None; sundial.Client(['localhost:1']).close()"
        subprocess.check_call([sys.executable, "-c", program])


class Errors(unittest.TestCase):
    def test_a_decoding_error_names_the_option_that_accepts_the_input(self) -> None:
        with self.assertRaisesRegex(xdr.XdrError, "2 is not a member of Color.*allow_unknown_enums"):
            xdr.Reader(bytes([0, 0, 0, 2])).member(xdr.Members(Color))
        with self.assertRaisesRegex(xdr.XdrError, "4 bytes are left over.*allow_trailing_bytes"):
            xdr.Reader(bytes(4)).finish()
        with self.assertRaisesRegex(xdr.XdrError, "allow_non_zero_padding"):
            xdr.Reader(b"abcd").fixed_opaque(1, "field")

    def test_an_integer_out_of_range_names_its_field(self) -> None:
        with self.assertRaisesRegex(xdr.XdrError, r"^kv_header\.\w+: -1 is not a valid unsigned"):
            xdr.encode(kv.write_kv_header, kv.KvHeader(-1, -1, -1, -1))

    def test_a_coroutine_function_is_no_handler(self) -> None:
        async def handler(request: oncrpc.Request) -> None:
            pass

        with self.assertRaisesRegex(TypeError, "PING must be a plain function"):
            oncrpc.Service("V1", 1, 1).handle(1, "PING", lambda r: (), lambda w, v: None, handler)
