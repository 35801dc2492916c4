"""The test vectors of docs/reference/documents.md, which all clients share."""

import json
import unittest
from pathlib import Path
from typing import Any

from sundial._recipes.document import DocumentError, Node, Number, Value, document_of

KINDS = {type(None): "null", bool: "boolean", str: "string", Number: "number", list: "json", dict: "json"}


def field_of(pair: dict[str, str], name: str) -> bytes:
    return pair[name].encode() if name in pair else bytes.fromhex(pair[f"{name}Hex"])


def vector_form(node: Node) -> object:
    if isinstance(node, Value):
        return [KINDS[type(node.node)], node.text]
    assert isinstance(node, dict)
    return {name: vector_form(member) for name, member in node.items()}


class Documents(unittest.TestCase):
    def check(self, vector: dict[str, Any], pairs: dict[bytes, bytes]) -> None:
        prefix = vector["prefix"].encode()
        if "error" not in vector:
            self.assertEqual(vector_form(document_of(prefix, pairs)), vector["document"])
            return
        with self.assertRaises(DocumentError) as caught:
            document_of(prefix, pairs)
        self.assertEqual({name: getattr(caught.exception, name) for name in vector["error"]}, vector["error"])

    def test_shared_vectors(self) -> None:
        vectors = json.loads((Path(__file__).parent.parent / "documents.json").read_bytes())["cases"]
        self.assertTrue(vectors)
        for vector in vectors:
            # The server leaves out the lock entries for a cache.
            pairs = [
                (field_of(pair, "key"), field_of(pair, "value")) for pair in vector["pairs"] if "isLock" not in pair
            ]
            with self.subTest(vector["name"]):
                self.check(vector, dict(pairs))
                self.check(vector, dict(reversed(pairs)))
