"""The test vectors of docs/reference/documents.md, which all clients share."""

import json
import random
import unittest
from pathlib import Path
from typing import Any

from sundial._recipes.document import DocumentError, Documents, Node, Number, Value

KINDS = {type(None): "null", bool: "boolean", str: "string", Number: "number", list: "json", dict: "json"}


def field_of(pair: dict[str, str], name: str) -> bytes:
    return pair[name].encode() if name in pair else bytes.fromhex(pair[f"{name}Hex"])


def vector_form(node: Node) -> object:
    if isinstance(node, Value):
        return [KINDS[type(node.node)], node.text]
    assert isinstance(node, dict)
    return {name: vector_form(member) for name, member in node.items()}


def outcome(documents: Documents, pairs: dict[bytes, bytes]) -> object:
    try:
        return vector_form(documents.of(pairs))
    except DocumentError as error:
        return error.code


class Rebuilding(unittest.TestCase):
    def check(self, vector: dict[str, Any], pairs: dict[bytes, bytes]) -> None:
        prefix = vector["prefix"].encode()
        if "error" not in vector:
            self.assertEqual(vector_form(Documents(prefix).of(pairs)), vector["document"])
            return
        with self.assertRaises(DocumentError) as caught:
            Documents(prefix).of(pairs)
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

    def test_an_updated_document_equals_a_rebuilt_one(self) -> None:
        texts = [b"", b"{}", b"1", b"x", b"[1]", b"\xff"]
        marks = [b"{}", b'{"b":"string"}', b'{"b":"null"}', b'{"a/b":"name"}']
        choices = {b"a": texts, b"a/": texts, b"a/b": texts, b"b": texts, b".sundial-types": marks}
        generator = random.Random(1)
        documents = Documents(b"")
        pairs: dict[bytes, bytes] = {}
        for _ in range(3000):
            key = generator.choice(list(choices))
            pairs = dict(sorted((pairs | {key: generator.choice(choices[key])}).items()))
            if generator.random() < 0.3:
                del pairs[generator.choice(list(pairs))]
            self.assertEqual(outcome(documents, pairs), outcome(Documents(b""), pairs), pairs)
