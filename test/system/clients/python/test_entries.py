"""Entries from a server of release 0.3.0, which cannot mark unknown TTLs."""

import unittest
from unittest import mock

from support import ADDRESS

import sundial
from sundial.gen import kv


class EntriesFromAnOldServer(unittest.TestCase):
    def test_only_changed_keys_have_an_unknown_expiry(self) -> None:
        client = sundial.Client([ADDRESS], timeout=60, try_timeout=60)
        self.addCleanup(client.close)
        for key in "ace":
            revision = client.put(f"old-server/{key}", "first")
        for key in "bcd":
            client.put(f"old-server/{key}", "second")
        # The server rejects this flag, as release 0.3.0 rejects the real one.
        with mock.patch.object(kv, "KV_MARK_UNKNOWN_TTL", 1 << 30):
            for reverse in (False, True):
                entries = client.entries(sundial.Span.prefix("old-server/"), revision=revision, reverse=reverse)
                self.assertEqual([entry.expires for entry in entries], [False, None, False])
